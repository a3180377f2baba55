import AdminProtocol
import DataModel

/// Commands for CIDR groups: the named address ranges in a role's `ACCESS FROM CIDRS`.
enum CIDRGroupCommands {
    static let all: [NodetoolCommand] = [
        NodetoolCommand("listcidrgroups", "List the CIDR groups", operands: "[GROUP]", 0...1) {
            (call) throws(AdminClientError) in
            let json: JSONValue = try await call.get("/networks", .given(["name": call.operands.first]))
            var table = TextTable(separator: "  ")
            table.add("CIDR Group", "CIDRs")
            for group in json["networks"].elements {
                table.add(
                    group["name"].plainText, group["ranges"].elements.map(\.plainText).joined(separator: ", "))
            }
            return NodetoolOutput(json, table.text())
        },
        NodetoolCommand(
            "updatecidrgroup", "Create a CIDR group or replace its ranges",
            operands: "GROUP CIDR…", 2...1_000
        ) { (call) throws(AdminClientError) in
            let ranges: [HTTPRequest.Parameter] = call.operands.dropFirst().map { HTTPRequest.Parameter("range", $0) }
            try await call.post("/networks", .given(["name": call.operands[0]]) + ranges)
            return .done
        },
        NodetoolCommand(
            "dropcidrgroup", "Drop a CIDR group that no role uses", operands: "GROUP",
            1...1
        ) { (call) throws(AdminClientError) in
            try await call.post("/networks/drop", .given(["name": call.operands[0]]))
            return .done
        },
        NodetoolCommand("getcidrgroupsofip", "List the CIDR groups that contain an address", operands: "ADDRESS", 1...1)
        {
            (call) throws(AdminClientError) in
            let json: JSONValue = try await call.get("/networks", .given(["address": call.operands[0]]))
            let names: [String] = json["networks"].elements.map { $0["name"].plainText }
            return NodetoolOutput(
                json, names.isEmpty ? "No CIDR group contains this address.\n" : names.joined(separator: "\n") + "\n")
        },
    ]
}

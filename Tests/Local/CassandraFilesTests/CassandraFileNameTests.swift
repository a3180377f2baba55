import CassandraFiles
import Testing

@Suite struct CassandraFileNameTests {
    @Test func tellsTheFilesOfATableFromOthers() {
        #expect(CassandraFileName("nb-1-big-Data.db")?.isData == true)
        #expect(CassandraFileName("da-3h6g_09om_2xo0g2unrfl83rh5xr-bti-Data.db")?.id == "3h6g_09om_2xo0g2unrfl83rh5xr")
        #expect(CassandraFileName("nb-1-big-Statistics.db")?.isData == false)
        #expect(CassandraFileName("nb-1-big-Data.db")?.sibling("CRC.db") == "nb-1-big-CRC.db")
        for name in ["manifest.json", "schema.cql", "00-17.sst", "nb--big-Data.db", "nb-1-big-", "nb-1-small-Data.db"] {
            #expect(CassandraFileName(name) == nil)
        }
    }

    @Test func findsTheTableInThePathOfItsFolder() {
        let id = "5e770000000011f18000000000000001"
        let plain = CassandraFolderName("/data/shop/orders-\(id)")
        #expect(plain?.keyspace == "shop" && plain?.table == "orders" && plain?.id == id)
        #expect(CassandraFolderName("/data/shop/orders-\(id)/snapshots/before-move/") == plain)
        #expect(CassandraFolderName("orders-\(id)")?.keyspace == nil)
        #expect(CassandraFolderName("/data/shop/orders") == nil)
    }
}

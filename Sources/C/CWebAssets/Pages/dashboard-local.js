// The sections about the node that serves the page: its tasks, views, tables, slow requests and hot partitions.

let tablesAt = 0, lastTables = new Map();

function showWork() {
  const of = (done, total, unit) => unit === "bytes" ? `${bytes(done)} of ${bytes(total)}`
    : `${count(done)} of ${count(total)} ${unit}`;
  const isListedRepair = (operation) => overview.repairs.some((repair) => operation.activity?.startsWith(repair.id));
  const found = [
    ...overview.compactions.map((each) =>
      [`${each.compaction_type} of ${each.keyspace}.${each.table}`, each.completed, each.total, "bytes"]),
    ...overview.changes.map((each) => [`${each.address}: ${each.kind}${each.waits_for ? ", waiting for " + each.waits_for : ""}`,
      Math.round(each.share * 100), 100, "%"]),
    ...overview.streams.filter((each) => !each.is_done).map((each) =>
      [`${each.title}: ${each.direction}, ${each.peer}`, each.bytes, each.bytes_total, "bytes"]),
    ...overview.repairs.filter((each) => each.state === "running").map((each) =>
      [`Repair of ${each.keyspace || each.tables.join(", ") || "all keyspaces"}`, each.ranges_done, each.ranges, "ranges"]),
    ...overview.operations.filter((each) => each.state === "running" && !isListedRepair(each)).map((each) =>
      [`${each.operation}${each.activity ? ": " + each.activity : ""}`, each.done, each.total, each.unit]),
  ];
  const waiting = [];
  if (overview.pending_compactions > 0) waiting.push(`${count(overview.pending_compactions)} pending compactions`);
  if (overview.hint_bytes > 0) waiting.push(`${bytes(overview.hint_bytes)} of pending hints`);
  fill("work", ...found.map(([title, done, total, unit]) => make("li", {}, make("span", {}, title),
    make("span", { class: "soft" }, total > 0 ? of(done, total, unit) : ""),
    make("progress", { "aria-label": title, max: total || 1, ...(total > 0 ? { value: Math.min(done, total) } : {}) }))),
    ...(found.length === 0 || waiting.length > 0
      ? [make("li", { class: "soft" }, waiting.join(", ") || "No background tasks.")] : []),
    make("li", { class: "soft" }, `Continuous repair is ${overview.continuous_repair ? "on" : "off"}.`));
}

function showViews() {
  at("views-section").hidden = overview.views.length === 0;
  fill("views", table([["view", (each) => `${each.keyspace}.${each.view}`, "text lead"],
    ["build", (each) => each.built ? "built" : percent(each.build_progress * 100)],
    ["backlog", (each) => bytes(each.backlog_bytes)], ["lag", (each) => time(each.lag_ms * 1000)],
    ["last check", (each) => shown(each.checked_at_ms, (ended) => moment(ended / 1000))],
    ["fixed rows", (each) => count(each.fixed_rows)],
    ["check", (each) => [each.check_state, each.failure ?? each.check_reason].filter(isKnown).join(": "), "text long"],
  ], overview.views, ""));
}

function showConsumers() {
  at("consumers-section").hidden = overview.consumers?.length === 0;
  fill("consumers", table([["table", (each) => `${each.keyspace}.${each.table}`, "text lead"],
    ["consumer", (each) => each.consumer, "text"], ["state", (each) => each.state, "text"],
    ["lag", (each) => shown(each.lag_ms, (lag) => span(lag / 1000))],
  ], overview.consumers ?? [], "The positions of the consumers cannot be read."));
}

async function showTables() {
  let answer;
  try {
    answer = await ask(`/overview/tables?by=${at("order").value}`);
  } catch (error) { return fill("tables-problem", `Not updated. ${error.message}`); }
  fill("tables-problem");
  const seconds = (Date.now() - tablesAt) / 1000, before = lastTables;
  tablesAt = Date.now();
  lastTables = new Map(answer.tables.map((each) => [`${each.keyspace}.${each.table}`, each]));
  const growth = (field) => (each) => {
    const earlier = before.get(`${each.keyspace}.${each.table}`);
    return earlier ? count(Math.max(0, each[field] - earlier[field]) / seconds) : "–";
  };
  fill("tables", table([["table", (each) => `${each.keyspace}.${each.table}`, "text lead"],
    ["data", (each) => bytes(each.size + each.memtable_size)], ["in memtables", (each) => bytes(each.memtable_size)],
    ["SSTables", (each) => count(each.files)], ["reads", (each) => count(each.reads)],
    ["reads/s", growth("reads")], ["writes", (each) => count(each.writes)], ["writes/s", growth("writes")],
    ["tombstones per read", (each) => count(each.tombstones)]], answer.tables, "No table has data on this node."),
    answer.in_use > answer.tables.length ? make("small", {}, `The top ${answer.tables.length} of ${answer.in_use} tables in use.`) : "");
}

function showSlow() {
  fill("slow", table([
    ["last seen", (each) => moment(each.ended_ms / 1000), "text"], ["count", (each) => count(each.count)],
    ["max latency", (each) => time(each.duration_ms * 1000)],
    ["statement (values omitted)", (each) => make("code", {}, each.statement), "text long"],
    ["cause", (each) => each.reason, "text long"], ["client", (each) => each.client, "text"],
  ], overview.slow.slice(0, 20), "None since the node started."));
}

at("look").onclick = async () => {
  at("look").disabled = true;
  fill("hot", make("p", { class: "soft" }, "Sampling…"));
  try {
    const answer = await ask("/toppartitions?duration=5000&top=10", { seconds: 15 });
    const rows = ["reads", "writes"].flatMap((kind) => answer[kind].partitions.map((each) => ({ ...each, kind })));
    fill("hot", table([["table", (each) => `${each.keyspace}.${each.table}`, "text lead"],
      ["partition", (each) => make("code", {}, each.key ?? each.partition), "text long"], ["kind", (each) => each.kind, "text"],
      ["requests in 5 s", (each) => count(each.count)]], rows, "There were no requests."));
  } catch (error) { fill("hot", failure(error)); }
  at("look").disabled = false;
};
at("order").onchange = showTables;

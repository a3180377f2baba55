// Draws the runs that the page has in it. Texts of runs become texts of the page, never its markup.
"use strict";
const runs = JSON.parse(document.getElementById("runs").textContent).map((run) => ({ series: [], ...run }));
const colours = [0, 1, 2, 3, 4, 5].map((n) => `var(--c${n})`);
// Further runs get the same hues in other shades.
const colour = (index) => colours[index] ??
  `color-mix(in srgb, ${colours[index % colours.length]} 45%, var(${index < 2 * colours.length ? "--card" : "--ink"}))`;
const known = new Set(["workload", "started_ms", "target", "machine", "processors", "threads", "requests", "seconds",
  "requests_per_second", "errors", "missing", "backlog", "failures", "latency_us", "server_cpu_us", "client_cpu_us",
  "series", "percentiles", "operations", "verified", "conditions_refused", "row_count", "disk", "network",
  "setup", "warnings", "errors_by_kind"]);
let chosen = runs.length - 1;

const targets = (run) => run.setup?.targets.join(", ") ?? run.target ?? "";
const statements = (run) => Object.values(run.setup?.statements ?? {}).flat();
const throughput = (run) => run.requests_per_second === null ? "–" : `${count(run.requests_per_second)}/s`;
// A long run has more samples than a function can take as arguments.
const highest = (values) => values.reduce((most, value) => Math.max(most, value), 0);
const lowest = (values) => values.reduce((least, value) => Math.min(least, value), Infinity);
const hasErrors = (run) => run.series.some((sample) => sample[2] > 0);

// What was chosen or found before a run, as [title, value of a run]. Runs of earlier releases have no setup.
const settings = [["workload", (run) => run.workload], ["target", targets],
  ...[...new Set(["ops", ...runs.flatMap(Object.keys)])].filter((key) => !known.has(key))
    .map((key) => [key.replaceAll("_", " "), (run) => run[key]]),
  ["client threads", (run) => run.threads], ["replication factor", (run) => run.setup?.replication ?? "unknown"],
  ...["server", "nodes", "durability", "keyspace"].map((key) => [key, (run) => run.setup?.[key]])];

// Names each run by the first settings that tell it from the others, and by its number if none do.
function nameRuns() {
  const selfExplanatory = ["workload", "target", "consistency", "server", "durability", "statement"];
  let labels = runs.map(() => []);
  const distinct = (lists) => new Set(lists.map((parts) => parts.join("\n"))).size;
  for (const [title, value] of [...settings, ["statement", (run) => run.setup && statements(run).join("; ")]]) {
    const longer = runs.map((run, index) => {
      const text = selfExplanatory.includes(title) ? value(run) : `${title} ${value(run) ?? "unset"}`;
      return text ? [...labels[index], text] : labels[index];
    });
    if (distinct(longer) > distinct(labels)) labels = longer;
  }
  const texts = labels.map((parts, index) => parts.join(" · ") || runs[index].workload);
  return texts.map((text, index) => texts.indexOf(text) === texts.lastIndexOf(text) ? text : `${text} #${index + 1}`);
}
const runNames = nameRuns();

// Steps of an axis: round numbers.
function linearSteps(most, round = Math.floor) {
  const step = roundStep(most / 4);
  return Array.from({ length: round(most / step + 1e-9) + 1 }, (_, n) => n * step);
}

// A shaded band for each interval with errors, and a bar below the axis.
function errorMarks(errors, placeX, top, bottom) {
  if (errors.length === 0) return [];
  const boxes = (from, to) => errors.map((error) =>
    `M${Math.min(placeX(error.from), placeX(error.to) - 3)} ${from}H${placeX(error.to)}V${to}` +
    `H${Math.min(placeX(error.from), placeX(error.to) - 3)}Z`).join("");
  return [make("path", { class: "error-band", d: boxes(top, bottom) }),
    make("path", { class: "error-bar", d: boxes(bottom + 2, bottom + 6) })];
}

// Lines over a common axis. A line is { label, colour, points: [[x, y]] }. `errors` are marked on the time axis,
// each as { label, from, to, rate }.
function chart(title, lines, { isLog = false, x, y, steps, errors = [] }) {
  const failed = runs.length > 1 ? ` (${[...new Set(errors.map((error) => error.label))].join(", ")})` : "";
  const names = () => [...lines.filter((line) => line.points.length > 0).map((line) => legend(line.colour, line.label)),
    ...(errors.length > 0 ? [make("span", { class: "name" }, make("span", { class: "bar" }), "errors" + failed)] : [])];
  const caption = make("p", {}, ...names());
  const box = make("section", { class: "chart" }, make("h2", {}, title), caption);
  // Zero has no place on a logarithmic axis. It stands for a second without a successful request, and leaves a gap.
  const isShown = (point) => point !== undefined && (!isLog || point[1] > 0);
  const drawn = lines.filter((line) => line.points.some(isShown));
  if (drawn.length === 0) { caption.textContent = "Nothing was measured."; return box; }
  const all = drawn.flatMap((line) => line.points);
  const lastX = highest([...all.map((point) => point[0]), ...errors.map((error) => error.to), 1e-9]);
  const values = all.map((point) => point[1]).filter((value) => !isLog || value > 0);
  const marks = isLog ? powers(lowest(values), highest(values)) : linearSteps(highest(values) || 1, Math.ceil);
  const top = marks[marks.length - 1], bottom = marks[0];
  const picture = make("svg", { role: "img", "aria-label": `${title}: ` + drawn.map((line) =>
    `${line.label}, last ${y(line.points.findLast(isShown)[1])}`).join("; ") });
  box.append(picture);

  function draw() {
    const width = picture.clientWidth || 480, height = picture.clientHeight || 240;
    const left = 58, right = 12, up = 10, down = 24;
    const placeX = (value) => left + value / lastX * (width - left - right);
    const scale = (value) => isLog
      ? Math.log(Math.max(value, bottom) / bottom) / Math.log(top / bottom || 10) : (value - bottom) / (top - bottom || 1);
    const placeY = (value) => up + (1 - scale(value)) * (height - up - down);
    picture.replaceChildren();
    picture.setAttribute("viewBox", `0 0 ${width} ${height}`);
    picture.append(...errorMarks(errors, placeX, up, height - down));
    for (const mark of marks) picture.append(...gridLine(left, width - right, placeY(mark), 8, y(mark)));
    let free = 0;
    for (const mark of steps ?? linearSteps(lastX)) {
      const half = 3.5 * x(mark).length, middle = Math.min(placeX(mark), width - half);
      if (mark > lastX + 1e-9 || middle - half < free) continue;
      free = middle + half + 10;
      picture.append(make("text", { x: middle, y: height - 6, "text-anchor": "middle" }, x(mark)));
    }
    for (const line of drawn) {
      const path = line.points.map((point, index) => !isShown(point) ? ""
        : `${isShown(line.points[index - 1]) ? "L" : "M"}${placeX(point[0]).toFixed(1)} ${placeY(point[1]).toFixed(1)}h0`);
      picture.append(series(path.join(" "), line.colour));
      const [first, second] = line.points.filter(isShown);
      if (!second) picture.append(make("circle", { cx: placeX(first[0]), cy: placeY(first[1]), r: 3, fill: line.colour }));
    }
    const cursor = make("line", { class: "cursor", y1: up, y2: height - down });
    picture.append(cursor);
    picture.onpointermove = (event) => {
      const place = (event.clientX - picture.getBoundingClientRect().left - left) / (width - left - right);
      const wanted = place * lastX;
      const nearest = (points) => points.reduce((best, point) =>
        Math.abs(point[0] - wanted) < Math.abs(best[0] - wanted) ? point : best);
      const at = nearest(all)[0];
      const reading = (points) => isShown(nearest(points)) && at <= points.at(-1)[0] + 0.5 ? y(nearest(points)[1]) : "–";
      cursor.setAttribute("x1", placeX(at)); cursor.setAttribute("x2", placeX(at));
      cursor.style.visibility = "visible";
      caption.textContent = `${x(at)}: ` + drawn.map((line) => `${line.label} ${reading(line.points)}`).join(", ") +
        errors.filter((error) => error.from < wanted && wanted <= error.to)
          .map((error) => `; ${error.label}: ${count(error.rate)} errors/s`).join("");
    };
    picture.onpointerleave = () => { cursor.style.visibility = "hidden"; caption.replaceChildren(...names()); };
  }
  draw();
  new ResizeObserver(draw).observe(picture);
  return box;
}

// What a second of a run says: [seconds, requests/s, errors/s, p50, p99, p99.9, longest, server's and client's processors].
const over = (run, field) => run.series.filter((sample) => sample[field] !== null).map((sample) => [sample[0], sample[field]]);
const seconds = (value) => `${+value.toFixed(value < 2 ? 2 : 1)} s`;
// 99.9 % stands at 3: each further nine takes as much room as the one before.
const nines = (percentile) => -Math.log10(1 - Math.min(percentile, 99.99999) / 100);

const use = (device) => device && `${Math.round(device.share * 100)} % (${device.name})`;
const axisNumber = (value) => value < 100 ? String(+value.toPrecision(3)) : count(value);
const errorsOf = (index) => runs[index].series.map((sample, place, all) =>
  ({ label: runNames[index], from: all[place - 1]?.[0] ?? 0, to: sample[0], rate: sample[2] })).filter((error) => error.rate > 0);
const latency = (part, key) => part.requests > 0 ? time(part.latency_us[key]) : "–";
const percentileKeys = ["p50", "p90", "p99", "p99.9", "max"];

// Runs of earlier releases store only the figures.
function derivedWarnings(run) {
  const mean = (field) => over(run, field).reduce((sum, point, _, all) => sum + point[1] / all.length, 0);
  const client = mean(8), both = client + mean(7), threads = run.threads ?? 1;
  return [
    run.missing > 0 && `${count(run.missing)} reads found no row.`,
    run.backlog > run.requests / 1000 && `The rate was not reached: ${count(run.backlog)} requests were due and never sent.`,
    client > 0.9 * threads && `The client was saturated: it used ${client.toFixed(1)} CPUs with --threads ${threads}.`,
    both > 0.9 * run.processors &&
      `The CPUs were saturated: server and client together used ${both.toFixed(1)} of ${run.processors} CPUs.`,
    ...["disk", "network"].map((kind) =>
      run[kind]?.share > 0.8 && `The ${kind} may have been the bottleneck: utilization was ${use(run[kind])}.`),
  ].filter(Boolean);
}

// Each as [severity, text].
function notes(run) {
  const found = [];
  if (run.errors > 0) found.push(["error", `${count(run.errors)} requests failed: ` +
    Object.entries(run.failures).map(([words, times]) => `${count(times)} × ${words}`).join("; ")]);
  const { verified } = run;
  if (verified) {
    const faults = [["values that were never written", verified.wrong], ["stale values", verified.old],
      ["acknowledged rows not found", verified.lost], ["rows that could not be read at the end", verified.unread]]
      .filter((fault) => fault[1] > 0).map(([words, times]) => `${count(times)} ${words}`);
    if (verified.rows === 0 && faults.length === 0) found.push(["warning", "No rows were verified."]);
    else found.push([faults.length > 0 ? "error" : "good",
      `${count(verified.rows)} rows were verified: ${faults.join(", ") || "all correct"}.`]);
  }
  if (run.conditions_refused > 0) found.push(
    ["plain", `${count(run.conditions_refused)} conditional updates were not applied.`]);
  return [...found, ...(run.warnings ?? derivedWarnings(run)).map((text) => ["warning", text])];
}

// A row is [title, ...cells]. With `marksDifferences`, rows whose cells differ stand out.
function table(caption, head, rows, marksDifferences = false) {
  if (rows.length === 0) return "";
  const body = rows.map(([title, ...cells]) => make("tr", marksDifferences && new Set(cells).size > 1 ? { class: "differs" } : {},
    make("th", { scope: "row" }, title), ...cells.map((cell) => make("td", {}, cell?.toLocaleString() ?? "–"))));
  return make("div", { class: "scroll", tabindex: "0" }, make("table", {}, make("caption", {}, caption),
    make("thead", {}, make("tr", {}, ...["", ...head].map((title) => make("th", { scope: "col" }, title)))),
    make("tbody", {}, ...body)));
}

// A column for each run, without the rows that no run has a value for.
const byRun = (rows) => rows.map(([title, value]) => [title, ...runs.map(value)])
  .filter((row) => row.slice(1).some((cell) => cell !== undefined && cell !== null));

function results() {
  const finding = (key) => (run) => run.verified?.rows > 0 ? run.verified[key] : null;
  const kinds = [...new Set(runs.flatMap((run) => Object.keys(run.errors_by_kind ?? {})))];
  return table("Results", runNames, byRun([
    ["throughput", throughput], ["requests", (run) => run.requests],
    ...percentileKeys.map((key) => [`${key} latency`, (run) => latency(run, key)]), ["errors", (run) => run.errors],
    ...kinds.map((kind) => [`errors: ${kind.replaceAll("_", " ")}`, (run) => run.errors_by_kind?.[kind]]),
    ["stale values", finding("old")], ["lost rows", finding("lost")],
    ["wrong values", finding("wrong")], ["rows not read back", (run) => run.verified?.unread || null],
    ["reads without a row", (run) => run.missing || null],
    ["requests due and not sent", (run) => run.backlog || null],
    ["server CPU per request", (run) => run.server_cpu_us && time(run.server_cpu_us)],
    ["client CPU per request", (run) => run.client_cpu_us && time(run.client_cpu_us)],
    ["disk utilization", (run) => use(run.disk)], ["network utilization", (run) => use(run.network)],
    ["started", (run) => new Date(run.started_ms)]]));
}

// The operations, coordinators and statements of one run.
function details(run, suffix) {
  const coordinators = Object.entries(run.setup?.coordinators ?? {});
  const sent = coordinators.reduce((sum, [, requests]) => sum + requests, 0);
  return [
    table("By operation" + suffix, ["requests", ...percentileKeys], Object.entries(run.operations ?? {})
      .map(([kind, part]) => [kind, part.requests, ...percentileKeys.map((key) => latency(part, key))])),
    table("By coordinator" + suffix, ["requests sent", "share"],
      coordinators.map(([address, requests]) => [address, requests, `${Math.round(100 * requests / (sent || 1))} %`])),
    run.setup ? make("section", { class: "statements" }, make("h2", {}, "Statements" + suffix),
      ...statements(run).map((text) => make("pre", {}, text))) : ""];
}

function charts(run, suffix) {
  const lines = (points) => runs.map((each, index) => ({ label: runNames[index], colour: colour(index), points: points(each) }));
  const shade = (other) => `color-mix(in srgb, ${colour(chosen)} 50%, var(${other}))`;
  const levels = [["p50", 3, shade("--card")], ["p99", 4, colour(chosen)], ["p99.9", 5, shade("--ink")]];
  const errors = runs.flatMap((_, index) => errorsOf(index));
  const isComparison = runs.length > 1;
  const processors = isComparison ? lines((each) => over(each, 7)) : [
    { label: "server", colour: colour(0), points: over(run, 7) }, { label: "client", colour: "var(--soft)", points: over(run, 8) }];
  return make("div", { class: "charts" },
    chart("Throughput (requests/s)", lines((each) => over(each, 1)), { x: seconds, y: axisNumber, errors }),
    isComparison ? chart("p99 latency", lines((each) => over(each, 4)), { isLog: true, x: seconds, y: time, errors }) : "",
    chart("Latency" + suffix, levels.map(([label, field, ink]) => ({ label, colour: ink, points: over(run, field) })),
      { isLog: true, x: seconds, y: time, errors: errorsOf(chosen) }),
    chart("Latency by percentile",
      lines((each) => (each.percentiles ?? []).filter(([percentile, value]) => percentile < 100 && value > 0)
        .map(([percentile, value]) => [nines(percentile), value])),
      { isLog: true, x: (value) => `p${+(100 - 100 / 10 ** value).toPrecision(6)}`, y: time, steps: [0, 1, 2, 3, 4, 5] }),
    chart(isComparison ? "Server CPU (cores)" : "CPU (cores)", processors, { x: seconds, y: axisNumber, errors }),
    runs.some(hasErrors) ? chart("Errors per second", lines((each) => over(each, 2)), { x: seconds, y: axisNumber }) : "");
}

function show() {
  const run = runs[chosen], { setup } = run;
  const suffix = runs.length > 1 ? `: ${runNames[chosen]}` : "";
  const figures = [["throughput", throughput(run)],
    ...["p50", "p99", "p99.9", "max"].map((key) => [`${key} latency`, latency(run, key)]), ["errors", count(run.errors)]];
  const choice = make("fieldset", { class: "runs", "aria-label": "Runs" }, ...runNames.map((label, index) => {
    const input = make("input", { type: "radio", name: "run", ...(index === chosen ? { checked: "" } : {}) });
    input.onchange = () => { chosen = index; show(); document.querySelectorAll(".runs input")[index].focus(); };
    return make("label", {}, input, dot(colour(index)), label);
  }));
  document.querySelector("main").replaceChildren(
    make("h1", {}, `${run.workload} on ${targets(run) || "a node"}`),
    setup ? make("p", {}, [setup.server, `${setup.nodes ?? "unknown"} ${setup.nodes === 1 ? "node" : "nodes"}`,
      `replication factor ${setup.replication}`, run.consistency, setup.durability].join(" · ")) : "",
    make("p", {}, `${new Date(run.started_ms).toLocaleString()} · ${seconds(run.seconds)} · ${count(run.requests)} requests`),
    runs.length > 1 ? choice : "",
    make("dl", { class: "figures" }, ...figures.map(figure)),
    make("ul", { class: "notes" }, ...notes(run).map(([severity, text]) => make("li", { class: severity }, text))),
    charts(run, suffix), results(), ...details(run, suffix),
    table("Setup", runNames, byRun([...settings, ["server processes measured", (each) => each.setup?.server_pids.length],
      ["client machine", (each) => each.machine]]), true),
    make("footer", {}, "Measured with martlet bench. " +
      "In fixed-rate runs, latency is measured from each request's scheduled time."));
}
show();

// The findings of nodetool doctor, at the head of the page.
/* global ask, at, fill, make, plural, showHealth */
/* exported doctorSummary, refreshDoctor */

// The newest answer of /doctor, and why the last request has failed.
const doctor = { report: null, problem: null };

// The sentences for the status line.
function doctorSummary() {
  if (doctor.problem) return ["The cluster could not be examined."];
  return doctor.report?.healthy === false ? [`nodetool doctor finds ${plural(doctor.report.findings.length, "problem")}.`] : [];
}

function findingItem({ severity, title, culprit, evidence, nodes, fix }, index, all) {
  return make("li", {},
    make("span", { class: `badge ${severity === "critical" ? "bad" : "soft"}` }, severity),
    make("div", {}, make("h3", {}, `${title}: ${culprit}`),
      make("p", {}, evidence, nodes.length > 0 ? ` Seen on ${nodes.length > 3 ? plural(nodes.length, "node") : nodes.join(", ")}.` : ""),
      fix === all[index - 1]?.fix ? "" : make("p", { class: "soft" }, fix)));
}

async function refreshDoctor() {
  try {
    Object.assign(doctor, { report: await ask("/doctor", { seconds: 15 }), problem: null });
  } catch (error) { Object.assign(doctor, { report: null, problem: error.message }); }
  const findings = doctor.report?.findings ?? [];
  at("findings-section").hidden = findings.length === 0;
  fill("findings", ...findings.map(findingItem));
  showHealth();
}

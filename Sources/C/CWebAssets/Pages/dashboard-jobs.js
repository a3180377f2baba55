// The running jobs of all nodes.
/* global ask, at, failure, fill, isKnown, percent, span, table */
/* exported showJobs */

const jobColumns = [
  ["job", ({ kind, subject }) => subject ? `${kind}: ${subject}` : kind, "text lead"],
  ["node", ({ node }) => node, "text"],
  ["progress", ({ done, total }) => total > 0 ? percent(100 * done / total) : ""],
  ["time", (job) => span(job.duration_ms / 1000)],
  ["detail", (job) => [job.waits_for, job.last_error].filter(isKnown).join(". "), "text long"],
];

async function showJobs() {
  try {
    const { jobs, missing } = await ask("/jobs", { seconds: 10 });
    at("jobs-missing").textContent = missing.length > 0 ? `Not included: ${missing.map(({ node }) => node).join(", ")}.` : "";
    fill("jobs", table(jobColumns, jobs, "No jobs are running."));
  } catch (error) { fill("jobs", failure(error)); }
}

// The dashboard's state and polling. web_assets.c joins the dashboard-*.js files and this one into one script.

// The newest answers of /overview and /history, and why the last request for each has failed.
let overview = null, overviewAt = 0, past = null;
const problems = { overview: null, history: null };
// The time range and the node of the charts. They are in the URL, so that a view can be shared.
const view = { range: 900, node: "" };
// Polls fetch only the newest samples. A full reload finds those that a restarted node has recovered.
const reloadSeconds = 60, overlapSeconds = 30;

function readView() {
  const given = new URLSearchParams(location.search);
  if ([...at("range").options].some((option) => option.value === given.get("range"))) view.range = Number(given.get("range"));
  view.node = given.get("node") ?? "";
  at("range").value = view.range;
}

function changeView(change) {
  Object.assign(view, change);
  history.replaceState(null, "", `?${new URLSearchParams(view)}`);
  showCluster();
  showCharts();
  if (change.range) refreshHistory();
}

function showCluster() {
  showHealth();
  if (!overview) return;
  showFigures();
  showNodes();
}

async function refreshOverview() {
  const wasLive = Boolean(overview) && !problems.overview;
  try {
    const answer = await ask("/overview");
    if (answer.drain) throw new Error(`The node is ${answer.drain}. Restart it, or open another node's dashboard.`);
    overview = answer;
    overviewAt = Date.now();
    problems.overview = null;
  } catch (error) { problems.overview = error.message; }
  showCluster();
  if (!wasLive || problems.overview) showCharts();
  if (problems.overview) return;
  at("login").hidden = !overview.asks_for_login;
  showWork();
  showViews();
  showConsumers();
  showSlow();
  showRing();
}

async function refreshHistory() {
  const { range } = view;
  const earlier = past?.range === range && Math.abs(past.now - past.loadedAt) < reloadSeconds ? past : null;
  try {
    const answer = await ask(`/history?range=${range}&since=${earlier ? earlier.asOf - overlapSeconds : 0}`, { seconds: 10 });
    if (range !== view.range) return;
    past = new ClusterHistory(answer, range, earlier);
    // A node that is back has more history than its mirrors had.
    if (earlier && past.nodes.some((node) => node.status !== earlier.node(node.host_id)?.status)) past.loadedAt = 0;
    problems.history = null;
  } catch (error) { problems.history = error.message; }
  showCluster();
  showCharts();
}

// Runs `refresh` repeatedly while the page is visible, never twice at once.
function poll(refresh, seconds) {
  let timer, isRunning = false;
  async function run() {
    if (isRunning || document.hidden) return;
    clearTimeout(timer);
    isRunning = true;
    try { await refresh(); } finally {
      isRunning = false;
      timer = setTimeout(run, seconds * 1000);
    }
  }
  document.addEventListener("visibilitychange", run);
  run();
}

at("range").onchange = () => changeView({ range: Number(at("range").value) });
at("scope").onchange = () => changeView({ node: at("scope").value });
addEventListener("resize", showCharts);
readView();
poll(refreshOverview, 2);
poll(refreshHistory, sampleSeconds);
poll(refreshDoctor, 15);
poll(showTables, 10);
poll(showBackups, 5);
poll(showJobs, 5);
poll(showHealth, 1);

// The query box. The node parses the statement, and says if it needs a confirmation.

function confirmed(statement, consequence) {
  fill("confirm-statement", statement);
  fill("confirm-text", consequence);
  at("confirm").returnValue = "";
  at("confirm").showModal();
  return new Promise((resolve) => { at("confirm").onclose = () => resolve(at("confirm").returnValue === "run"); });
}

function showAnswer(answer) {
  const note = answer.message ?? plural(answer.rows.length, "row") + (answer.has_more ? ", more available" : "");
  const columns = (answer.columns ?? []).map((column, index) =>
    [column.name, (row) => row[index] ?? make("span", { class: "soft" }, "null"), "text value"]);
  fill("answer", make("p", { class: "soft" }, `${note} (${answer.consistency}, ${time(answer.microseconds)})`),
    ...answer.warnings.map((text) => make("p", { class: "bad" }, text)), table(columns, answer.rows ?? [], ""));
}

async function runStatement(statement) {
  const say = (text) => fill("answer", make("p", { class: "soft" }, text));
  // On its own, the shell's command sets the level of later statements.
  const level = /^\s*consistency\s+(\w+)[\s;]*$/i.exec(statement)?.[1].toUpperCase();
  if ([...at("level").options].some((option) => option.value === level)) {
    at("level").value = level;
    return say(`Consistency level set to ${level}.`);
  }
  const body = { statement, consistency: at("level").value };
  if (!at("login").hidden && at("user").value) Object.assign(body, { user: at("user").value, password: at("password").value });
  // The node gives up after 30 s.
  const send = (asksFirst) => ask("/query", { method: "POST", body: JSON.stringify({ ...body, ask_first: asksFirst }), seconds: 40 });
  say("Running…");
  const answer = await send(true);
  if (!answer.needs_confirmation) return showAnswer(answer);
  say("The statement was not run.");
  if (!await confirmed(statement, answer.needs_confirmation)) return;
  say("Running…");
  showAnswer(await send(false));
}

at("query").onsubmit = async (event) => {
  event.preventDefault();
  if (at("run").disabled) return;
  at("run").disabled = true;
  try {
    await runStatement(at("statement").value);
  } catch (error) {
    fill("answer", failure(error), error.cause ? make("p", {}, "The statement may have run, or may still run.") : "");
  }
  at("run").disabled = false;
};
at("statement").onkeydown = (event) => {
  if (event.key === "Enter" && (event.ctrlKey || event.metaKey)) at("query").requestSubmit();
};
at("confirm-cancel").onclick = () => at("confirm").close();
at("confirm-run").onclick = () => at("confirm").close("run");

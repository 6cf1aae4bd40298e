/** The commands that read workflow runs and output streams. They reply with JSON. */
import { checkRunRequest } from "../../../engine/events/run-request-shapes.ts";
import type { RunsApi } from "../../../engine/events/runs-api.ts";
import type { OutputPage } from "../../../models/events/runs/run-reader.ts";
import type { RunAddress } from "../../../models/events/run-data/run-requests.ts";
import { checkAccessAfterWait } from "../access.ts";
import { ArgumentReader } from "../argument-reader.ts";
import type { CommandHandler, RespClient } from "../command.ts";
import { defineCommands } from "../commands/arguments.ts";
import { blockTimeoutMs } from "../commands/take.ts";
import { clientUnblockedError } from "../reply-error.ts";
import { documentRunError, findDocumentKind } from "./document-runs.ts";
import { readOptions, readRunAddress, readWorkflowTopic } from "./workflow-arguments.ts";
import type { OptionFields } from "./workflow-arguments.ts";

const stepOptions: OptionFields = { FROM: ["from", "integer"], LIMIT: ["limit", "integer"] };
const listOptions: OptionFields = {
  STATE: ["state", "text"],
  VERSION: ["version", "integer"],
  SINCE: ["since", "integer"],
  UNTIL: ["until", "integer"],
  ORDER: ["order", "text"],
  LIMIT: ["limit", "integer"],
  AFTER: ["after", "text"],
  META: ["meta", "tags"],
};

export const workflowReadCommands = defineCommands(
  { group: "event", since: "0.3.0", flags: ["readonly"] },
  {
    "WORKFLOW.GET": {
      arity: 3,
      summary: "Returns the state, input and result of a run",
      run: withJsonReply(async (runs, words, client) => runs.getRun(await readRun(client, words))),
    },
    "WORKFLOW.STEPS": {
      arity: -3,
      summary: "Returns a page of the steps of a run",
      run: withJsonReply(async (runs, words, client) => {
        const run = await readRun(client, words);
        return runs.listRunSteps({ ...run, ...readOptions(words, stepOptions) });
      }),
    },
    "WORKFLOW.LIST": {
      arity: -2,
      summary: "Returns a page of the runs of a workflow",
      run: withJsonReply((runs, words) => {
        return runs.listRuns({
          topic: readWorkflowTopic(words),
          ...readOptions(words, listOptions),
        });
      }),
    },
    "WORKFLOW.READ": {
      arity: -3,
      flags: ["readonly", "blocking"],
      summary: "Returns the output of a run or job; can wait for more",
      run: withJsonReply(readOutput),
    },
  },
);

function withJsonReply(
  read: (runs: RunsApi, words: ArgumentReader, client: RespClient) => Promise<unknown>,
): CommandHandler {
  return async (client, args, reply) => {
    const runs = client.server.engine.eventsOf(client.session.namespace.name);
    const found = await read(runs, new ArgumentReader(args), client);
    checkAccessAfterWait(client, args);
    if (found === undefined) reply.null();
    else reply.text(JSON.stringify(found));
  };
}

async function readRun(client: RespClient, words: ArgumentReader): Promise<RunAddress> {
  const run = readRunAddress(words);
  checkRunRequest("getRun", run);
  if ((await findDocumentKind(client, run)) === "history") throw documentRunError(run);
  return run;
}

async function readOutput(
  runs: RunsApi,
  words: ArgumentReader,
  client: RespClient,
): Promise<OutputPage> {
  const source = { topic: words.text(), id: words.text() };
  const options = words.options(["STREAM", "AFTER", "BLOCK"]);
  const request = { ...source, stream: options.text("STREAM"), after: options.integer("AFTER") };
  // Ignore BLOCK inside a transaction, which must not stay open while it waits for other clients.
  const waitMs =
    client.session.transaction === undefined ? blockTimeoutMs(options.integer("BLOCK")) : 0;
  const wait = new AbortController();
  client.cancelWait = (why) => wait.abort(why);
  try {
    return await runs.readOutput(request, { waitMs, signal: wait.signal });
  } catch (error) {
    if (!wait.signal.aborted) throw error;
    if (wait.signal.reason === "error") throw clientUnblockedError();
    return await runs.readOutput(request);
  } finally {
    client.cancelWait = undefined;
  }
}

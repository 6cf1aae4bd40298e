/** Converts the workflow commands that write into validated requests of the events model. */
import { must } from "../../../base/assert.ts";
import {
  anyValueShape,
  checkShape,
  objectWithFields,
  optional,
} from "../../../engine/common/shape.ts";
import {
  boundedList,
  delay,
  name as nameShape,
  time,
} from "../../../engine/events/run-field-shapes.ts";
import { checkRunCommand } from "../../../engine/events/run-request-shapes.ts";
import { invalidArgumentError } from "../../../base/invalid-argument.ts";
import { unknownDeliveryError } from "../../../models/events/deliveries/delivery-errors.ts";
import type {
  RunCommand,
  SaveRunRequest,
  StepChange,
} from "../../../models/events/run-data/run-requests.ts";
import { ArgumentReader } from "../argument-reader.ts";
import type { RespClient } from "../command.ts";
import { ReplyError, syntaxError } from "../reply-error.ts";
import { parseJson, readJsonText, readOptions, readRunAddress } from "./workflow-arguments.ts";
import type { OptionFields } from "./workflow-arguments.ts";
import { runWorkerCommands, runWriteCommands } from "./workflow-command-names.ts";
import { WORKFLOW_TOPIC_PREFIX } from "../../../models/events/run-data/run-types.ts";

interface Wait {
  readonly name: string;
  readonly in?: number;
  readonly until?: number;
  readonly signals?: readonly string[];
}

interface ParseContext {
  readonly now: number;
  readonly isInTransaction: boolean;
}

const settings: OptionFields = {
  VERSION: ["version", "integer"],
  TIMEOUT: ["timeoutMs", "integer"],
  RETENTION: ["retentionMs", "integer"],
  RUNS: ["runsPerKey", "integer"],
};
const startOptions: OptionFields = {
  ...settings,
  IN: ["in", "integer"],
  AT: ["at", "integer"],
  PRIORITY: ["priority", "integer"],
  KEY: ["key", "text"],
  META: ["meta", "tags"],
};
const claimOptions: OptionFields = {
  ...settings,
  AFTER: ["after", "integer"],
  EPOCH: ["epoch", "integer"],
};
const outputOptions: OptionFields = {
  STREAM: ["stream", "text"],
  STEP: ["step", "text"],
  ATTEMPT: ["attempt", "integer"],
  WRITER: ["writer", "text"],
  SEQUENCE: ["sequence", "integer"],
};

const waitsShape = boundedList(
  objectWithFields<Wait>({
    name: nameShape,
    in: optional(delay),
    until: optional(time),
    signals: optional(boundedList(nameShape)),
  }),
);
/** checkRunCommand() checks the values. The other fields of a request are not the client's to set. */
const savedFields = [
  "steps",
  "waits",
  "failure",
  "isUndoing",
  "wait",
  "end",
  "restart",
  "prepared",
];
const savedShape = objectWithFields(
  Object.fromEntries(savedFields.map((field) => [field, optional(anyValueShape)])),
);

/** Each parser reads the arguments after the run's address or the delivery id. */
const parsers: Readonly<Record<string, (words: ArgumentReader, context: ParseContext) => object>> =
  {
    "WORKFLOW.START": (words) => ({
      input: readJsonText(words, "Input"),
      ...readOptions(words, startOptions),
    }),
    "WORKFLOW.SIGNAL": (words) => ({
      name: words.text(),
      data: readJsonText(words, "Signal data"),
      ...readOptions(words, { ID: ["signalId", "text"] }),
    }),
    "WORKFLOW.CANCEL": (words) => ({ undo: !words.takeKeyword("NOUNDO") }),
    "WORKFLOW.RETRY": (words) => ({ force: words.takeKeyword("FORCE") }),
    "WORKFLOW.FORK": (words) => ({
      newId: words.text(),
      ...readOptions(words, { FROM: ["from", "text"] }),
    }),
    "WORKFLOW.CLAIM": (words) => ({ ...readOptions(words, claimOptions), skipsImported: true }),
    "WORKFLOW.STEP": parseStep,
    "WORKFLOW.WAIT": parseWait,
    "WORKFLOW.END": (words) => {
      const revision = words.integer();
      const { result, failure } = readOutcome(words);
      return { revision, failure, end: { result } };
    },
    "WORKFLOW.SAVE": (words) => {
      const revision = words.integer();
      const changes = parseJson("Changes", words.text());
      checkShape(savedShape, changes, "Changes");
      return { ...(changes as object), revision };
    },
    "WORKFLOW.WRITE": (words) => ({
      chunks: [readJsonText(words, "Chunk")],
      ...readOptions(words, outputOptions),
    }),
  };

export function parseRunCommand(
  client: RespClient,
  { name, args }: { readonly name: string; readonly args: readonly Buffer[] },
  isInTransaction: boolean,
): RunCommand {
  const words = new ArgumentReader(args);
  const target = runWorkerCommands.has(name) ? readDelivery(client, words) : readRunAddress(words);
  if (name !== "WORKFLOW.WRITE" && !target.topic.startsWith(WORKFLOW_TOPIC_PREFIX)) {
    throw new ReplyError(
      `ERR ${name} needs the delivery of a workflow: got one of topic ${target.topic}`,
    );
  }
  const fields = must(parsers[name])(words, { now: client.session.now, isInTransaction });
  if (words.remaining > 0) throw syntaxError();
  const request = { ...fields, ...target };
  // Like COMMIT, EXEC commits whatever the reply says, so a cancelled run must refuse the step.
  const command = {
    operation: runWriteCommands.get(name),
    request,
    isDeferred: isInTransaction,
  } as RunCommand;
  checkRunCommand(command);
  if (name === "WORKFLOW.SAVE") checkSavedValues(request as SaveRunRequest);
  return command;
}

function readDelivery({ server, session }: RespClient, words: ArgumentReader) {
  const deliveryId = words.text();
  const found = server.engine.encoded.topicOfDelivery?.(deliveryId);
  if (found?.namespace !== session.namespaceName) throw unknownDeliveryError();
  return { topic: found.topic, deliveryId };
}

function readOutcome(words: ArgumentReader): Pick<StepChange, "result" | "failure"> {
  if (words.takeKeyword("RESULT")) return { result: readJsonText(words, "Result") };
  if (words.takeKeyword("ERROR")) return { failure: { error: words.text() } };
  throw syntaxError();
}

function parseStep(words: ArgumentReader, { isInTransaction }: ParseContext) {
  const revision = words.integer();
  const name = words.text();
  const outcome = readOutcome(words);
  const kind = isInTransaction ? "transact" : "step";
  const state = outcome.failure === undefined ? "done" : "failed";
  return { revision, steps: [{ name, kind, state, ...outcome }] };
}

function parseWait(words: ArgumentReader, { now }: ParseContext) {
  const revision = words.integer();
  const waits = parseJson("Waits", words.text());
  checkShape(waitsShape, waits, "Waits");
  const steps = (waits as Wait[]).map((wait) => stepOfWait(wait, now));
  return { revision, steps, waits: steps.map(({ name }) => name), wait: {} };
}

function stepOfWait(wait: Wait, now: number): StepChange {
  const { name, signals } = wait;
  if (wait.in !== undefined && wait.until !== undefined) {
    throw invalidArgumentError("Wait", name, 'either "in" or "until"');
  }
  const until = wait.in === undefined ? wait.until : now + wait.in;
  if (until === undefined && (signals ?? []).length === 0) {
    throw invalidArgumentError("Wait", name, '"in", "until" or "signals"');
  }
  return {
    name,
    kind: signals === undefined ? "sleep" : "signal",
    state: "waiting",
    until,
    signals,
  };
}

function checkSavedValues({ steps = [], end, restart, prepared }: SaveRunRequest): void {
  const check = (field: string, text = "null"): unknown => parseJson(`Changes.${field}`, text);
  check("end.result", end?.result);
  check("restart.input", restart?.input);
  check("prepared.input", prepared?.input);
  for (const [at, { result, start }] of steps.entries()) {
    check(`steps[${at}].result`, result);
    check(`steps[${at}].start.input`, start?.input);
  }
}

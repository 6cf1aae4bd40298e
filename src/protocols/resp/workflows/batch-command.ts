/** Implements EVENT.BATCH id [CANCEL-REST] join-json [child-json …]. */
import type { Steps } from "../../../base/steps.ts";
import { checkShape, objectWithFields, optional } from "../../../engine/common/shape.ts";
import type { AnyEventInput } from "../../../engine/events/publish-api.ts";
import {
  anyTopic,
  delay,
  keyNumber,
  name,
  payload,
  priority,
  tags,
} from "../../../engine/events/run-field-shapes.ts";
import { JOIN_JOB_BATCH_ID_TAG } from "../../../models/events/messages/waiting-join.ts";
import { newId } from "../../../jobs/new-id.ts";
import { ArgumentReader } from "../argument-reader.ts";
import type { RespClient } from "../command.ts";
import { defineCommands, isKeyword } from "../commands/arguments.ts";
import type { ReplyWriter } from "../reply-writer.ts";
import { computeInSlices } from "../sliced-commands.ts";
import { parseJson } from "./workflow-arguments.ts";

const STEP_CHILDREN = 64;

const jobShape = objectWithFields({
  topic: anyTopic,
  id: optional(name),
  payload: optional(payload),
  at: optional(keyNumber),
  in: optional(delay),
  priority: optional(priority),
  meta: optional(tags),
});

export const batchCommands = defineCommands(
  { group: "event", since: "0.3.0" },
  {
    "EVENT.BATCH": {
      arity: -3,
      flags: ["write"],
      summary: "Adds jobs, and one more that runs when they have all ended",
      run: startBatch,
    },
  },
);

/** Returns the arguments that describe the join and the children. */
export function jobArgumentsOfBatch(args: readonly Buffer[]): readonly Buffer[] {
  return args.slice(isKeyword(args[1], "CANCEL-REST") ? 2 : 1);
}

async function startBatch(
  client: RespClient,
  args: readonly Buffer[],
  reply: ReplyWriter,
): Promise<void> {
  const { server, session } = client;
  const words = new ArgumentReader(args);
  const id = words.text();
  const onFailure = words.takeKeyword("CANCEL-REST") ? "cancel-rest" : "continue";
  const last = readJob(words, "Join", id);
  const join = { ...last, meta: { ...last.meta, [JOIN_JOB_BATCH_ID_TAG]: id } };
  const namespace = session.namespace.name;
  const children = await computeInSlices(client, readChildren(words));
  await session.settled();
  await server.engine.transactAsync(async (tx) => {
    await tx.eventsIn(namespace).startBatch({ id, join, children, onFailure });
  });
  reply.ok();
}

function* readChildren(words: ArgumentReader): Steps<AnyEventInput[]> {
  const children: AnyEventInput[] = [];
  while (words.remaining > 0) {
    children.push(readJob(words, `Children[${children.length}]`, newId()));
    if (children.length % STEP_CHILDREN === 0) yield;
  }
  return children;
}

function readJob(words: ArgumentReader, field: string, defaultId: string): AnyEventInput {
  const job = parseJson(field, words.text());
  checkShape(jobShape, job, field);
  return { id: defaultId, payload: "null", ...(job as object) } as AnyEventInput;
}

/**
 * What nodes ask of each other beside rows (row-pages.ts):
 *
 *   ready      has the node what the leader has? Then it can lead at once
 *   lead       the lease was given to the node
 *   transfer   sent to the leader: another node is to lead
 *   index      which is its newest record?
 *   hold, hash sent to followers, and `compare` to the leader: see replica-check.ts
 *   present    has another process this name already?
 *
 * A question is u32 0, where that for a page has the size of the page, and JSON. So is the answer,
 * without the number. An earlier version answers with a page, which is no answer here.
 */
import { CronosError, toCronosError } from "../base/errors.ts";
import type { ErrorCode } from "../base/errors.ts";
import { orUndefined } from "../base/or-undefined.ts";
import type { Peers } from "./peers.ts";

export type NodeRequest =
  | { readonly kind: "ready"; readonly index: number }
  | { readonly kind: "lead" }
  | { readonly kind: "index" }
  | { readonly kind: "present" }
  | { readonly kind: "hold" }
  | { readonly kind: "hash"; readonly index: number; readonly start: string }
  | { readonly kind: "compare"; readonly start: string }
  | { readonly kind: "transfer"; readonly to?: string | undefined };

interface Answer {
  /** Name of the node that answers, or that will lead; or what was asked for. */
  readonly node?: string;
  readonly error?: { readonly code: ErrorCode; readonly message: string };
}

const kindBytes = 4;

/** Resolves with the name that it answers with. Throws what the other node threw, UNAVAILABLE. */
export async function askNode(peers: Peers, node: string, request: NodeRequest): Promise<string> {
  const text = Buffer.from(JSON.stringify(request));
  const bytes = await peers.ask(node, Buffer.concat([Buffer.alloc(kindBytes), text]));
  const answer = answerOf(bytes);
  if (answer?.error !== undefined) throw new CronosError(answer.error.code, answer.error.message);
  if (answer?.node !== undefined) return answer.node;
  throw new CronosError("UNAVAILABLE", `Node ${node} runs a version that cannot do this`);
}

/** Throws INVALID_ARGUMENT if another process is the node of this name. To be called before. */
export async function refuseDouble(peers: Peers, node: string): Promise<void> {
  const answer = await askNode(peers, node, { kind: "present" }).catch(() => undefined);
  if (answer === undefined) return;
  throw new CronosError(
    "INVALID_ARGUMENT",
    `Node ${node} is already running: give each node of the cluster its own --node-id`,
    { details: { node } },
  );
}

/** The request in a question; undefined: it asks for a page of rows. */
export function requestOf(question: Buffer): NodeRequest | undefined {
  if (question.readUInt32LE(0) !== 0) return undefined;
  return JSON.parse(question.subarray(kindBytes).toString()) as NodeRequest;
}

/** The bytes of an answer: what `answer` gives, or why it failed. */
export async function answerRequest(answer: () => Promise<string>): Promise<Buffer> {
  const given: Answer = await answer().then(
    (node) => ({ node }),
    (error: unknown) => {
      const { code, message } = toCronosError(error);
      return { error: { code, message } };
    },
  );
  return Buffer.from(JSON.stringify(given));
}

function answerOf(bytes: Buffer): Answer | undefined {
  return orUndefined(() => JSON.parse(bytes.toString()) as Answer);
}

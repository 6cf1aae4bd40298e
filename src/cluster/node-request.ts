/**
 * The control requests between the nodes of a shard. Requests for rows are in row-pages.ts.
 *
 *   ready      asks a follower to catch up with the leader, so that it can take over at once
 *   lead       notifies a node that the lease was handed to it
 *   transfer   asks the leader to hand over to another node
 *   index      asks for a node's newest record
 *   compare    asks the leader to compare a range of rows (replica-consistency-checker.ts)
 *   hold, hash are sent to the followers during that comparison
 *   present    checks whether a running process already uses a node name
 *
 * A request is a u32 0 followed by JSON. A request for rows has the page size instead of the 0. The
 * response is plain JSON. An earlier version responds with a page of rows, which is treated as "not
 * supported".
 */
import { CronosError, toCronosError } from "../base/errors.ts";
import type { ErrorCode } from "../base/errors.ts";
import { tryOrUndefined } from "../base/or-undefined.ts";
import type { PeerMessaging } from "./peers.ts";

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
  /** The result of the request, usually the name of the responding node or of the next leader. */
  readonly node?: string;
  readonly error?: { readonly code: ErrorCode; readonly message: string };
}

const kindBytes = 4;

/**
 * Sends a request and resolves with its result. Rethrows the other node's error, and throws
 * UNAVAILABLE if there is no valid response.
 */
export async function sendNodeRequest(
  peers: PeerMessaging,
  node: string,
  request: NodeRequest,
): Promise<string> {
  const text = Buffer.from(JSON.stringify(request));
  const bytes = await peers.request(node, Buffer.concat([Buffer.alloc(kindBytes), text]));
  const answer = answerOf(bytes);
  if (answer?.error !== undefined) throw new CronosError(answer.error.code, answer.error.message);
  if (answer?.node !== undefined) return answer.node;
  throw new CronosError("UNAVAILABLE", `Node ${node} runs a version that cannot do this`);
}

/**
 * Throws INVALID_ARGUMENT if another process already uses this node name. Call it before starting
 * the node.
 */
export async function rejectDuplicateNodeName(peers: PeerMessaging, node: string): Promise<void> {
  const answer = await sendNodeRequest(peers, node, { kind: "present" }).catch(() => undefined);
  if (answer === undefined) return;
  throw new CronosError(
    "INVALID_ARGUMENT",
    `Node ${node} is already running: give each node of the cluster its own --node-id`,
    { details: { node } },
  );
}

/** Decodes a control request. Returns undefined if the message requests a page of rows. */
export function decodeNodeRequest(question: Buffer): NodeRequest | undefined {
  if (question.readUInt32LE(0) !== 0) return undefined;
  return JSON.parse(question.subarray(kindBytes).toString()) as NodeRequest;
}

/** Runs `answer` and encodes its result or its error as a response. */
export async function encodeNodeResponse(answer: () => Promise<string>): Promise<Buffer> {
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
  return tryOrUndefined(() => JSON.parse(bytes.toString()) as Answer);
}

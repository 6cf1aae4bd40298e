/** Parses replies from other processes, so that they can be merged. */
const ERROR = 0x2d;
/**
 * The RESP types whose header gives a byte length. `counted` has the types with an element count.
 */
const sized = new Set("$=");
const counted: Readonly<Record<string, number>> = { "*": 1, "~": 1, "%": 2 };

export function findFirstErrorReply(replies: readonly Buffer[]): Buffer | undefined {
  return replies.find((reply) => reply[0] === ERROR);
}

/**
 * Parses the number in a reply's header: an integer, a length or a count. It is negative for null.
 */
export function parseReplyHeaderNumber(reply: Buffer, at = 0): number {
  const text = reply.toString("latin1", at + 1, reply.indexOf("\r", at));
  return text === "" ? -1 : Number(text);
}

/** Returns the content of a bulk or verbatim string. */
export function bulkReplyPayload(reply: Buffer): Buffer {
  const start = reply.indexOf("\n") + 1;
  return reply.subarray(reply[0] === 0x3d ? start + "txt:".length : start, -2);
}

/** Splits an array or map reply into its encoded elements. */
export function splitReplyElements(reply: Buffer): Buffer[] {
  return [...replyElements(reply)];
}

export function* replyElements(reply: Buffer): Generator<Buffer> {
  for (let at = reply.indexOf("\n") + 1; at < reply.length;) {
    const end = endOf(reply, at);
    yield reply.subarray(at, end);
    at = end;
  }
}

function endOf(reply: Buffer, start: number): number {
  const type = String.fromCharCode(reply[start] as number);
  const next = reply.indexOf("\n", start) + 1;
  if (sized.has(type))
    return parseReplyHeaderNumber(reply, start) < 0
      ? next
      : next + parseReplyHeaderNumber(reply, start) + 2;
  const factor = counted[type];
  let at = next;
  if (factor === undefined) return at;
  for (let left = factor * parseReplyHeaderNumber(reply, start); left > 0; left--)
    at = endOf(reply, at);
  return at;
}

/**
 * Reads replies of RESP2 and RESP3 from the bytes that arrive. Items are kept as they come, so that
 * a long list is read only once. Maps and sets are lists, and RESP3's own scalars are their text.
 */

/** An error that the server answers with. */
export class RespError {
  readonly message: string;

  constructor(message: string) {
    this.message = message;
  }
}

export type RespReply = Buffer | string | number | null | RespError | readonly RespReply[];

/** Of one reply. The longest string of Redis has 512 MB. */
const REPLY_BYTES_MAX = 1024 * 1024 * 1024;
const LEVELS_MAX = 128;

const scalarTypes = "+-:_#,(";
const textTypes = "$=";
const listTypes = "*~>%";
const allTypes = scalarTypes + textTypes + listTypes;

export class ReplyReader {
  /** The lists that are being read, the outermost first. */
  readonly #open: { readonly items: RespReply[]; readonly length: number }[] = [];
  /** The bytes of the incomplete reply that are read; undefined: replies are values. */
  #read: Buffer[] | undefined;
  #readBytes = 0;
  /** The bytes of the incomplete item, and how many it has at least. */
  #parts: Buffer[] = [];
  #bytes = 0;
  #needed = 0;

  /** `isRaw`: each reply is a Buffer with its bytes. */
  constructor({ isRaw = false } = {}) {
    if (isRaw) this.#read = [];
  }

  /** The replies that this part completes. Throws if it is not the Redis protocol. */
  add(part: Buffer): RespReply[] {
    this.#parts.push(part);
    this.#bytes += part.length;
    if (this.#readBytes + this.#bytes > REPLY_BYTES_MAX) {
      throw new Error(`a reply is over ${REPLY_BYTES_MAX} bytes`);
    }
    // A long text or line is not looked at again with each part.
    if (this.#bytes < this.#needed || (this.#needed > 0 && !part.includes(0x0a))) return [];
    const bytes = Buffer.concat(this.#parts);
    const replies = new Array<RespReply>();
    let begin = 0;
    let at = 0;
    while (at < bytes.length) {
      const item = this.#item(bytes, at);
      if (at + this.#needed > bytes.length) break;
      at += this.#needed;
      this.#needed = 0;
      const reply = item === undefined ? undefined : this.#completed(item);
      if (reply === undefined) continue;
      const raw = this.#read && Buffer.concat([...this.#read.splice(0), bytes.subarray(begin, at)]);
      replies.push(raw ?? reply);
      begin = at;
      this.#readBytes = 0;
    }
    this.#read?.push(bytes.subarray(begin, at));
    this.#readBytes += at - begin;
    this.#parts = [bytes.subarray(at)];
    this.#bytes = bytes.length - at;
    return replies;
  }

  /** Sets #needed. Undefined: the item is incomplete, or opens a list. */
  #item(bytes: Buffer, at: number): RespReply | undefined {
    const type = String.fromCharCode(bytes[at] ?? 0);
    if (!allTypes.includes(type) || this.#open.length > LEVELS_MAX) throw otherProtocol();
    const end = bytes.indexOf("\r\n", at);
    this.#needed = (end < 0 ? bytes.length + 1 : end + 2) - at;
    if (end < 0) return undefined;
    const text = bytes.toString("utf8", at + 1, end);
    if (type === "-") return new RespError(text);
    if (type === "_") return null;
    if (scalarTypes.includes(type)) return type === ":" ? Number(text) : text;
    const count = Number(text);
    if (!Number.isInteger(count)) throw otherProtocol();
    if (count < 0) return null;
    if (textTypes.includes(type)) {
      this.#needed += count + 2;
      return bytes.subarray(end + 2, end + 2 + count);
    }
    if (count === 0) return [];
    this.#open.push({ items: [], length: type === "%" ? 2 * count : count });
    return undefined;
  }

  /** The reply, if the item is its last. */
  #completed(item: RespReply): RespReply | undefined {
    let reply = item;
    for (let list = this.#open.at(-1); list !== undefined; list = this.#open.at(-1)) {
      if (list.items.push(reply) < list.length) return undefined;
      reply = list.items;
      this.#open.pop();
    }
    return reply;
  }
}

function otherProtocol(): Error {
  return new Error("it is not the Redis protocol");
}

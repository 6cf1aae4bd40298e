/**
 * Parses RESP2 and RESP3 replies incrementally. Parsed items are kept between chunks, so a long
 * array is scanned only once. Maps and sets are returned as arrays, and RESP3 booleans, doubles and
 * big numbers as strings.
 */

/** An error reply from the server. */
export class RespError {
  readonly message: string;

  constructor(message: string) {
    this.message = message;
  }
}

export type RespReply = Buffer | string | number | null | RespError | readonly RespReply[];

/** The maximum size of a reply. A Redis string can be up to 512 MB. */
const REPLY_BYTES_MAX = 1024 * 1024 * 1024;
const LEVELS_MAX = 128;

const scalarTypes = "+-:_#,(";
const textTypes = "$=";
const listTypes = "*~>%";
const allTypes = scalarTypes + textTypes + listTypes;

export class RespReplyParser {
  /** The lists that are being read, the outermost first. */
  readonly #open: { readonly items: RespReply[]; readonly length: number }[] = [];
  /** The bytes consumed so far of the incomplete reply. They are kept only in raw mode. */
  #read: Buffer[] | undefined;
  #readBytes = 0;
  /** The chunks of the incomplete item. `#needed` is the item's minimum length. */
  #parts: Buffer[] = [];
  #bytes = 0;
  #needed = 0;

  /** With `isRaw`, each reply is returned as a Buffer of its encoded bytes. */
  constructor({ isRaw = false } = {}) {
    if (isRaw) this.#read = [];
  }

  /**
   * Adds a chunk and returns the replies that it completes. Throws if the data is not valid RESP.
   */
  add(part: Buffer): RespReply[] {
    this.#parts.push(part);
    this.#bytes += part.length;
    if (this.#readBytes + this.#bytes > REPLY_BYTES_MAX) {
      throw new Error(`a reply is over ${REPLY_BYTES_MAX} bytes`);
    }
    // Avoid rescanning a long string or line for every chunk.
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

  /**
   * Parses one item and sets `#needed` to its length. Returns undefined if the item's first line is
   * incomplete or starts a list.
   */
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

  /** Adds an item to the open list. Returns the reply if the item completes it. */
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

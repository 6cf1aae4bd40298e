/** Finds where the replies of RESP2 and RESP3 end in the bytes that arrive. */

/** Of one reply; the server sends none over some 64 MB but for listings. */
const REPLY_BYTES_MAX = 512 * 1024 * 1024;
const LEVELS_MAX = 128;

const scalarTypes = "+-:_#,(";
const textTypes = "$=";
const listTypes = "*~>%";

export class ReplyFrames {
  /** The parts of the reply that is not complete, as far as they are read. */
  #read: Buffer[] = [];
  #bytes = 0;
  /** The line that is not complete. */
  #line = "";
  /** Bytes of a text, with its line end, that are still to come. */
  #skipped = 0;
  /** How many items each open list still needs. */
  readonly #open: number[] = [];

  /** The replies that this part completes. Throws if it is not the Redis protocol. */
  add(part: Buffer): Buffer[] {
    const replies: Buffer[] = [];
    let begin = 0;
    for (let at = 0; at < part.length;) {
      let isItem: boolean;
      if (this.#skipped > 0) {
        const step = Math.min(this.#skipped, part.length - at);
        at += step;
        this.#skipped -= step;
        isItem = this.#skipped === 0;
      } else {
        const end = part.indexOf(0x0a, at) + 1;
        this.#line += part.toString("latin1", at, end || part.length);
        at = end || part.length;
        isItem = end > 0 && this.#endLine();
      }
      if (!isItem || !this.#endItem()) continue;
      replies.push(Buffer.concat([...this.#read, part.subarray(begin, at)]));
      [this.#read, this.#bytes, begin] = [[], 0, at];
    }
    this.#read.push(part.subarray(begin));
    this.#bytes += part.length - begin;
    if (this.#bytes > REPLY_BYTES_MAX) throw new Error(`a reply is over ${REPLY_BYTES_MAX} bytes`);
    return replies;
  }

  /** Whether the line is a whole item. */
  #endLine(): boolean {
    const line = this.#line;
    const type = line.charAt(0);
    this.#line = "";
    if (scalarTypes.includes(type) && line.endsWith("\r\n")) return true;
    const isCounted = (textTypes + listTypes).includes(type) && /^.(?:-1|\d{1,10})\r\n$/.test(line);
    if (!isCounted || this.#open.length > LEVELS_MAX)
      throw new Error("it is not the Redis protocol");
    const count = Number(line.slice(1));
    if (count < 0 || (count === 0 && listTypes.includes(type))) return true;
    if (textTypes.includes(type)) this.#skipped = count + 2;
    else this.#open.push(type === "%" ? 2 * count : count);
    return false;
  }

  /** Whether the item completes the reply. */
  #endItem(): boolean {
    for (let left = this.#open.pop(); left !== undefined; left = this.#open.pop()) {
      if (left === 1) continue;
      this.#open.push(left - 1);
      return false;
    }
    return true;
  }
}

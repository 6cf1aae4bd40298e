/**
 * Parses and builds the messages of the MongoDB wire protocol.
 *
 *   OP_MSG     u32 flags, sections, and a CRC-32C of the preceding bytes if flag bit 0 is set
 *              section 0   the command as a document
 *              section 1   i32 length, the name of an argument, 00, any number of documents
 *   OP_QUERY   i32 flags, "admin.$cmd", 00, i32, i32, the command; used only for the first hello
 *   OP_REPLY   i32 flags, i64, i32, i32 count, a document; the reply to OP_QUERY
 */
import { validateBsonDocument, ElementCursor, int32At } from "../../../bson/read.ts";
import { crc32c } from "./crc32c.ts";
import { MESSAGE_HEADER_BYTES } from "./message-reader.ts";
import { ProtocolError } from "./protocol-error.ts";

const opcodes = { reply: 1, query: 2004, msg: 2013 } as const;

const flags = { hasChecksum: 1, hasMore: 2, allowsMore: 1 << 16 } as const;
/** The flag bits that a receiver must understand. An unknown flag among them is an error. */
const REQUIRED_FLAGS = 0xffff;
const CHECKSUM_BYTES = 4;
/** The OP_REPLY flag that says that the server supports awaitData cursors. */
const AWAIT_CAPABLE = 8;

/** A parsed request message. */
export interface RequestMessage {
  readonly requestId: number;
  /** Whether the request is a legacy OP_QUERY, which is answered with OP_REPLY. */
  readonly isOld: boolean;
  readonly body: Buffer;
  /** The document sequences (section kind 1), by argument name. */
  readonly sequences: ReadonlyMap<string, readonly Buffer[]>;
  /** The database that OP_QUERY names; OP_MSG has it in the body. */
  readonly database: string | undefined;
  readonly wantsAnswer: boolean;
  /** Whether exhaustAllowed is set, which lets the server send several replies. */
  readonly allowsMore?: boolean;
}

const none: ReadonlyMap<string, readonly Buffer[]> = new Map();

export function requestIdOf(message: Buffer): number {
  return int32At(message, 4);
}

export function opcodeOf(message: Buffer): number {
  return int32At(message, 12);
}

/**
 * Messages larger than this take several milliseconds to validate, so they are validated in steps.
 */
export const SYNC_VALIDATION_BYTES_MAX = 1024 * 1024;
/** A megabyte of small documents takes far longer to validate than one of text. */
const DOCUMENT_COST_BYTES = 1024;

/**
 * Parses a complete message. Throws ProtocolError, or INVALID_ARGUMENT for malformed BSON. If the
 * message exceeds `SYNC_VALIDATION_BYTES_MAX`, the caller must validate its sequences with
 * validateDocumentSequences().
 */
export function parseRequestMessage(message: Buffer): RequestMessage {
  const opcode = opcodeOf(message);
  if (opcode === opcodes.msg) return readMsg(message);
  if (opcode === opcodes.query) return readQuery(message);
  throw new ProtocolError(`Message has the unknown opcode ${opcode}: expected 2013 (OP_MSG)`);
}

/**
 * Validates the documents in a message's sequences. Yields where the caller may let the event loop
 * run.
 */
export function* validateDocumentSequences({ sequences }: RequestMessage): Iterable<undefined> {
  let bytes = 0;
  for (const documents of sequences.values()) {
    for (const document of documents) {
      validateBsonDocument(document);
      bytes += document.length + DOCUMENT_COST_BYTES;
      if (bytes < SYNC_VALIDATION_BYTES_MAX) continue;
      bytes = 0;
      yield undefined;
    }
  }
}

function readMsg(message: Buffer): RequestMessage {
  if (message.length < MESSAGE_HEADER_BYTES + 4) throw new ProtocolError("Message is truncated");
  const set = int32At(message, MESSAGE_HEADER_BYTES);
  const unknown = set & REQUIRED_FLAGS & ~(flags.hasChecksum | flags.hasMore);
  if (unknown !== 0) throw new ProtocolError(`Message has unknown flags: ${unknown}`);
  let end = message.length;
  if ((set & flags.hasChecksum) !== 0) {
    end -= CHECKSUM_BYTES;
    const isWhole = end >= MESSAGE_HEADER_BYTES + 4;
    if (!isWhole || message.readUInt32LE(end) !== crc32c(message.subarray(0, end))) {
      throw new ProtocolError("Message has a wrong checksum");
    }
  }
  let body: Buffer | undefined;
  let sequences: Map<string, readonly Buffer[]> | undefined;
  for (let at = MESSAGE_HEADER_BYTES + 4; at < end;) {
    const kind = message[at++];
    if (kind === 0) {
      if (body !== undefined) throw new ProtocolError("Message has two commands");
      const bodyEnd = validateBsonDocument(message, at, end);
      body = message.subarray(at, bodyEnd);
      at = bodyEnd;
    } else if (kind === 1) {
      const { name, documents, sequenceEnd } = readSequence(message, at, end);
      sequences ??= new Map();
      if (sequences.has(name)) throw new ProtocolError(`Message has the argument ${name} twice`);
      sequences.set(name, documents);
      at = sequenceEnd;
    } else {
      throw new ProtocolError(`Message has a section of the unknown kind ${kind}`);
    }
  }
  if (body === undefined) throw new ProtocolError("Message has no command");
  return {
    requestId: requestIdOf(message),
    isOld: false,
    body,
    sequences: sequences ?? none,
    database: undefined,
    wantsAnswer: (set & flags.hasMore) === 0,
    allowsMore: (set & flags.allowsMore) !== 0,
  };
}

function readSequence(message: Buffer, at: number, end: number) {
  const sequenceEnd = at + (end - at < 4 ? 0 : int32At(message, at));
  const nameEnd = message.indexOf(0, at + 4);
  if (sequenceEnd > end || nameEnd < 0 || nameEnd >= sequenceEnd) {
    throw new ProtocolError("Message has a truncated document sequence");
  }
  const documents: Buffer[] = [];
  for (let next = nameEnd + 1; next < sequenceEnd;) {
    const length = sequenceEnd - next < 4 ? 0 : int32At(message, next);
    const isLater =
      message.length > SYNC_VALIDATION_BYTES_MAX && length > 4 && next + length <= sequenceEnd;
    const documentEnd = isLater ? next + length : validateBsonDocument(message, next, sequenceEnd);
    documents.push(message.subarray(next, documentEnd));
    next = documentEnd;
  }
  return { name: message.toString("utf8", at + 4, nameEnd), documents, sequenceEnd };
}

function readQuery(message: Buffer): RequestMessage {
  const nameAt = MESSAGE_HEADER_BYTES + 4;
  const nameEnd = message.indexOf(0, nameAt);
  const [, database] = /^([^.]*)\.\$cmd$/.exec(message.toString("utf8", nameAt, nameEnd)) ?? [];
  const bodyAt = nameEnd + 9;
  if (nameEnd < 0 || database === undefined || bodyAt > message.length) {
    throw new ProtocolError("Message has the opcode 2004 (OP_QUERY), but is not a command");
  }
  const end = validateBsonDocument(message, bodyAt);
  return {
    requestId: requestIdOf(message),
    isOld: true,
    body: message.subarray(bodyAt, end),
    sequences: none,
    database,
    wantsAnswer: true,
  };
}

/** Wraps a reply document in an OP_MSG or OP_REPLY message. */
export function encodeReplyMessage(
  { requestId, isOld }: Pick<RequestMessage, "requestId" | "isOld">,
  document: Buffer,
): Buffer {
  const headBytes = MESSAGE_HEADER_BYTES + (isOld ? 20 : 5);
  const message = Buffer.allocUnsafe(headBytes + document.length);
  message.fill(0, 0, headBytes);
  message.writeInt32LE(message.length, 0);
  message.writeInt32LE(requestId, 8);
  message.writeInt32LE(isOld ? opcodes.reply : opcodes.msg, 12);
  if (isOld) {
    message.writeInt32LE(AWAIT_CAPABLE, MESSAGE_HEADER_BYTES);
    message.writeInt32LE(1, headBytes - 4);
  }
  document.copy(message, headBytes);
  return message;
}

/** Sets the moreToCome flag in an OP_MSG reply. */
export function setMoreToComeFlag(answer: Buffer): void {
  answer.writeInt32LE(flags.hasMore, MESSAGE_HEADER_BYTES);
}

/** Returns the command's name, which is the name of the body's first field. */
export function commandNameOf(body: Buffer): string {
  const elements = new ElementCursor(body);
  return elements.next() ? elements.name : "";
}

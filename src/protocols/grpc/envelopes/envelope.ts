/**
 * Encodes and decodes the Envelopes and Envelope messages. This is hand-written for speed, because
 * every call of connect() passes through here.
 *
 * An envelope is one step of a gRPC call. Many envelopes travel in one message of the
 * EnvelopeService.Exchange stream, which saves each call its own HTTP/2 stream and system calls.
 */
import { Metadata } from "@grpc/grpc-js";
import { CronosError } from "../../../base/errors.ts";
import { ProtobufReader, varintSize, writeVarint } from "../../../base/protobuf.ts";

export const exchangeRpcPath = "/cronos_db.EnvelopeService/Exchange";

/** The maximum request size. It fits a large batch, or a 4 MB event with its other fields. */
export const requestBytesMax = 64 * 1024 * 1024;

/** The values of Envelope.Kind. The proto file documents `bytes` and `number` for each kind. */
export const envelopeKinds = {
  open: 1,
  message: 2,
  end: 3,
  cancel: 4,
  read: 5,
  headers: 6,
  status: 7,
  refused: 8,
} as const;

export interface Envelope {
  readonly call: number;
  readonly kind: number;
  readonly bytes: Buffer;
  readonly number: number;
  /** The gRPC metadata, as lines of "name:value". */
  readonly metadata: Buffer;
}

export const noBytes = Buffer.alloc(0);

/** The maximum metadata size, which matches the header limit of Node's HTTP/2 server. */
const METADATA_BYTES_MAX = 64 * 1024;

const envelopeTag = (1 << 3) | 2;
const callTag = 1 << 3;
const kindTag = 2 << 3;
const bytesTag = (3 << 3) | 2;
const numberTag = 4 << 3;
const metadataTag = (5 << 3) | 2;

/** Creates an envelope with all fields set, so that all envelopes have the same object shape. */
export function createEnvelope(call: number, kind: number, more: Partial<Envelope> = {}): Envelope {
  const { bytes = noBytes, number = 0, metadata = noBytes } = more;
  return { call, kind, bytes, number, metadata };
}

/** Returns the encoded size of an envelope, including its tag and length. */
export function envelopeSize(each: Envelope): number {
  const size = fieldsSize(each);
  return 1 + varintSize(size) + size;
}

function fieldsSize({ call, bytes, number, metadata }: Envelope): number {
  const numbers = 3 + varintSize(call) + (number === 0 ? 0 : 1 + varintSize(number));
  return numbers + bytesSize(bytes) + bytesSize(metadata);
}

function bytesSize({ length }: Buffer): number {
  return length === 0 ? 0 : 1 + varintSize(length) + length;
}

export function encodeEnvelopes(envelopes: readonly Envelope[]): Buffer {
  let size = 0;
  for (const each of envelopes) size += envelopeSize(each);
  const out = Buffer.allocUnsafe(size);
  let at = 0;
  const putNumber = (tag: number, value: number): void => {
    out[at] = tag;
    at = writeVarint(out, at + 1, value);
  };
  const putBytes = (tag: number, bytes: Buffer): void => {
    if (bytes.length === 0) return;
    putNumber(tag, bytes.length);
    out.set(bytes, at);
    at += bytes.length;
  };
  for (const each of envelopes) {
    putNumber(envelopeTag, fieldsSize(each));
    putNumber(callTag, each.call);
    putNumber(kindTag, each.kind);
    putBytes(bytesTag, each.bytes);
    if (each.number !== 0) putNumber(numberTag, each.number);
    putBytes(metadataTag, each.metadata);
  }
  return out;
}

/** Reads the envelopes of one message, in order. */
export class EnvelopeReader {
  readonly #message: Buffer;
  readonly #reader: ProtobufReader;

  constructor(message: Buffer) {
    this.#message = message;
    this.#reader = new ProtobufReader(message);
  }

  /**
   * Returns the next envelope, or undefined at the end. Throws INVALID_ARGUMENT for malformed
   * bytes.
   */
  next(): Envelope | undefined {
    const reader = this.#reader;
    for (let tag = reader.tag(); tag !== 0; tag = reader.tag()) {
      if (tag === envelopeTag) return this.#fields(reader.view());
      reader.skip(tag);
    }
    return undefined;
  }

  #fields(fields: Uint8Array): Envelope {
    const reader = new ProtobufReader(fields);
    const found = { call: 0, kind: 0, bytes: noBytes as Buffer, number: 0, metadata: noBytes };
    for (let tag = reader.tag(); tag !== 0; tag = reader.tag()) {
      if (tag === callTag) found.call = reader.varint();
      else if (tag === kindTag) found.kind = reader.varint();
      else if (tag === bytesTag) found.bytes = this.#copyIfSmall(reader.view());
      else if (tag === numberTag) found.number = reader.varint();
      else if (tag === metadataTag) found.metadata = Buffer.from(reader.view());
      else reader.skip(tag);
    }
    return found;
  }

  /**
   * Copies a small slice of a large message, so that a retained payload does not pin the whole
   * message.
   */
  #copyIfSmall(view: Uint8Array): Buffer {
    const isSmallPart = this.#message.length > Buffer.poolSize + 2 * view.length;
    return isSmallPart ? Buffer.from(view) : (view as Buffer);
  }
}

/**
 * Encodes metadata as lines. As in HTTP/2, values are printable ASCII and binary values are base64.
 */
export function encodeMetadata(metadata: Metadata | null | undefined): Buffer {
  let text = "";
  for (const [name, values] of Object.entries(metadata?.toHttp2Headers() ?? {})) {
    for (const value of [values].flat()) text += `${name}:${value}\n`;
  }
  return text === "" ? noBytes : Buffer.from(text, "latin1");
}

/** Decodes metadata, skipping invalid entries as gRPC does. Throws TOO_LARGE. */
export function decodeMetadata(bytes: Buffer): Metadata {
  if (bytes.length === 0) return new Metadata();
  if (bytes.length > METADATA_BYTES_MAX) {
    const text = `Metadata must have at most ${METADATA_BYTES_MAX} bytes, not ${bytes.length}`;
    throw new CronosError("TOO_LARGE", text);
  }
  const headers = Object.create(null) as Record<string, string[]>;
  for (const line of bytes.toString("latin1").split("\n")) {
    const colon = line.indexOf(":");
    if (colon > 0) (headers[line.slice(0, colon)] ??= []).push(line.slice(colon + 1));
  }
  return Metadata.fromHttp2Headers(headers);
}

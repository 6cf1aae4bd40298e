/**
 * Implements the vector similarity search:
 *
 *   BUCKET.VECTOR bucket field vector [FILTER query] [PROJECTION spec] [TOP n] [THRESHOLD score]
 *                 [MAX-SCAN-CANDIDATES n] [OVERQUERY x] [COLLATION spec]
 *
 * The vector is a JSON array, or little-endian 32-bit floats. The search compares all vectors, so
 * OVERQUERY, which improves approximate searches in other databases, has no effect.
 */
import { must } from "../../../base/assert.ts";
import { parseExtendedJson } from "../../../bson/extended-json.ts";
import type { BsonDocument } from "../../../bson/types.ts";
import type { MaybePromise } from "../../../engine/documents/documents-api.ts";
import { isCronosError } from "../../../base/errors.ts";
import { decodeFloat32s, vectorOfValue } from "../../../mql/vector-value.ts";
import type { RespClient } from "../command.ts";
import { argumentAt, upperCaseArgumentAt } from "../commands/arguments.ts";
import { ReplyError } from "../reply-error.ts";
import type { ReplyWriter } from "../reply-writer.ts";
import { formatRedisDouble } from "../reply-writer.ts";
import { computeInSlices } from "../sliced-commands.ts";
import { translateBucketFilter } from "./bucket-filter.ts";
import { runTranslatingBucketErrors } from "./bucket-errors.ts";
import {
  parseCollationOption,
  duplicateArgumentError,
  optionValueError,
  unknownArgumentError,
} from "./bucket-query-options.ts";
import { compileBucketProjection } from "./bucket-projection.ts";
import { parseDocumentArgument, formatDocuments, writeFormatted } from "./document-forms.ts";
import type { FormattedValue } from "./document-forms.ts";
import { effectiveCollation } from "./find.ts";
import { openBucket } from "./open-bucket.ts";
import { andThen } from "../../../engine/documents/maybe-promise.ts";

const TOP = 10;
const TOP_MAX = 10_000;
const BRACKET = 0x5b;

interface VectorOptions {
  readonly filter?: BsonDocument;
  readonly projection?: BsonDocument;
  readonly collation?: BsonDocument;
  readonly top?: number;
  readonly threshold?: number;
  readonly candidates?: number;
}

type Values = { -readonly [Name in keyof VectorOptions]: VectorOptions[Name] };

function optionsIn(args: readonly Buffer[]): VectorOptions {
  const options: Values = {};
  const seen = new Set<string>();
  for (let at = 3; at < args.length; at += 2) {
    const word = upperCaseArgumentAt(args, at);
    if (seen.has(word)) throw duplicateArgumentError(word);
    seen.add(word);
    read(word, args[at + 1], options);
  }
  return options;
}

function read(word: string, value: Buffer | undefined, options: Values): void {
  switch (word) {
    case "FILTER":
      if (value === undefined) throw optionValueError(word, "a BQL expression");
      options.filter = translateBucketFilter(parseDocumentArgument(value, "Filter"));
      break;
    case "PROJECTION":
      if (value === undefined) throw optionValueError(word, "a projection specification");
      options.projection = parseDocumentArgument(value, "Projection");
      break;
    case "COLLATION":
      options.collation = parseCollationOption(value);
      break;
    case "TOP":
      options.top = wholeIn(word, value, { least: 0, what: "a non-negative integer" });
      break;
    case "THRESHOLD":
      options.threshold = numberIn(word, value, "a number");
      break;
    case "MAX-SCAN-CANDIDATES":
      options.candidates = wholeIn(word, value, { least: 1, what: "a positive integer" });
      break;
    case "OVERQUERY":
      if (numberIn(word, value, "a number >= 1.0") >= 1) break;
      throw new ReplyError("ERR OVERQUERY argument must be >= 1.0");
    default:
      throw unknownArgumentError(word);
  }
}

function numberIn(word: string, value: Buffer | undefined, what: string): number {
  const text = value?.toString("latin1") ?? "";
  const number = /^[+-]?(?:\d+\.?\d*|\.\d+)(?:e[+-]?\d+)?$/i.test(text) ? Number(text) : Number.NaN;
  if (Number.isFinite(number)) return number;
  throw optionValueError(word, what);
}

function wholeIn(
  word: string,
  value: Buffer | undefined,
  { least, what }: { readonly least: number; readonly what: string },
): number {
  const number = numberIn(word, value, what);
  if (Number.isSafeInteger(number) && number >= least) return number;
  throw new ReplyError(`ERR ${word} argument must be ${what}`);
}

function vectorIn(argument: Buffer): Float32Array {
  const floats = argument[0] === BRACKET ? numbersIn(argument) : decodeFloat32s(argument);
  if (floats !== undefined) return floats;
  throw new ReplyError("ERR Vector must be an array of numbers, or little-endian 32-bit floats");
}

function numbersIn(argument: Buffer): Float32Array | undefined {
  return vectorOfValue(parseExtendedJson(argument.toString("utf8"), { what: "Vector" }));
}

export function handleVectorSearch(
  client: RespClient,
  args: readonly Buffer[],
  reply: ReplyWriter,
): MaybePromise<void> {
  const options = optionsIn(args);
  const vector = vectorIn(argumentAt(args, 2));
  const bucket = openBucket(client, argumentAt(args, 0));
  const { filter, projection: spec, collation, candidates } = options;
  const projection = compileBucketProjection(spec, {
    filter: filter ?? new Map(),
    now: client.server.clock.now(),
    collation: effectiveCollation(bucket, { ...(collation && { collation }) }),
  });
  const request = {
    bucket: bucket.name,
    field: argumentAt(args, 1).toString("utf8"),
    vector,
    count: Math.min(options.top || TOP, TOP_MAX),
    scoreMin: options.threshold ?? 0,
    filter,
    candidatesMax: candidates,
    collation,
  };
  const found = runTranslatingBucketErrors(bucket.name, () => {
    try {
      return bucket.documents.searchVectors(bucket.context, request);
    } catch (error) {
      throw isCronosError(error, "UNAVAILABLE")
        ? new ReplyError(`VECTORINDEXNOTREADY ${error.message}`)
        : error;
    }
  });
  return andThen(found, (matches) => {
    const documents = matches.map(({ document }) => projection.whole(document));
    const texts = computeInSlices(client, formatDocuments(client.attributes, documents));
    return andThen(texts, (all) => writeMatches(reply, matches, all));
  });
}

function writeMatches(
  reply: ReplyWriter,
  matches: readonly { readonly score: number }[],
  texts: readonly FormattedValue[],
): void {
  reply.array(matches.length);
  for (const [at, { score }] of matches.entries()) {
    if (reply.version === 2) {
      reply.array(2);
      reply.text(formatRedisDouble(score));
    } else {
      reply.map(2);
      reply.text("score");
      reply.double(score);
      reply.text("entry");
    }
    writeFormatted(reply, must(texts[at]));
  }
}

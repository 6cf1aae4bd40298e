/**
 * Generates TypeScript types for the messages of proto/cronos_db.proto, as the codecs in
 * protocols/grpc decode them: an int64 is a number, and an enum value is its name. A field that was
 * not sent has its default value, or is absent if it is `optional` or part of a oneof.
 */
import protobuf from "protobufjs";

const head = `/**
 * The messages of proto/cronos_db.proto, with the names that fields have on the wire. What was not
 * sent has its default; optional fields are absent then. Written by tools/generate-proto.ts.
 */
`;

const seriesHead = `/**
 * The messages of time series; see messages.ts. Written by tools/generate-proto.ts.
 */
import type { DataValueMessage } from "./messages.ts";
`;

/**
 * Matches the time-series messages. No other message refers to them, so they get a separate file.
 */
const seriesMessageNames =
  /^(?:(?:Write|Query|Stream)Series|(?:Query)?Promql|SeriesRow|StatementEnd)/;

/**
 * The messages of the most frequent RPCs. They need no types, because client and server read and
 * write their bytes directly.
 */
const bytesOnly: ReadonlySet<string> = new Set([
  "PublishRequest",
  "PublishBatchRequest",
  "PublishStreamRequest",
  "PublishStreamResponse",
  "PublishReceipt",
  "Delivery",
  "AckRequest",
  "Envelopes",
  "Envelope",
]);

const scalars: Readonly<Record<string, string>> = {
  bool: "boolean",
  string: "string",
  bytes: "Uint8Array",
};

/** Returns the content of messages.ts. */
export function messagesSource(scope: protobuf.ReflectionObject | null): string {
  return [head, ...typeSources(scope, (name) => !seriesMessageNames.test(name))].join("\n");
}

/** Returns the content of series-types.ts. */
export function seriesTypesSource(scope: protobuf.ReflectionObject | null): string {
  return [seriesHead, ...typeSources(scope, (name) => seriesMessageNames.test(name))].join("\n");
}

function typeSources(
  scope: protobuf.ReflectionObject | null,
  isWanted: (name: string) => boolean,
): string[] {
  if (!(scope instanceof protobuf.Namespace)) throw new Error("The proto file has no package");
  return scope.nestedArray.flatMap((each) => {
    if (!isWanted(each.name)) return [];
    if (each instanceof protobuf.Enum) return [enumSource(each)];
    if (!(each instanceof protobuf.Type) || bytesOnly.has(each.name)) return [];
    return [messageSource(each)];
  });
}

/**
 * Returns a message's type name, which gets the suffix Message unless it is a request or response.
 */
function typeName(name: string): string {
  return /(?:Request|Response)$/.test(name) ? name : `${name}Message`;
}

function enumSource({ name, values }: protobuf.Enum): string {
  const names = Object.keys(values).map((value) => `\n  | "${value}"`);
  return `export type ${name} =${names.join("")};\n`;
}

function messageSource(type: protobuf.Type): string {
  const fields = type.fieldsArray.map((field) => {
    const isOptional = field.partOf !== null;
    const mark = isOptional ? "?" : "";
    return `  readonly ${field.name}${mark}: ${fieldType(field, isOptional)};\n`;
  });
  const name = typeName(type.name);
  if (fields.length === 0) return `export type ${name} = Readonly<Record<string, never>>;\n`;
  return `export interface ${name} {\n${fields.join("")}}\n`;
}

function fieldType(field: protobuf.Field, isOptional: boolean): string {
  const { resolvedType } = field;
  const isMessage = resolvedType instanceof protobuf.Type;
  const value =
    resolvedType === null
      ? (scalars[field.type] ?? "number")
      : isMessage
        ? typeName(resolvedType.name)
        : resolvedType.name;
  if (field.map) return `Readonly<Record<string, ${value}>>`;
  if (field.repeated) return `readonly ${value}[]`;
  return isMessage && !isOptional ? `${value} | null` : value;
}

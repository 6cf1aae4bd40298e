/** Reads one meta tag of an event without decoding the rest. */
import { ProtobufFieldReader } from "./field-reader.ts";

const META = 5;

const reader = new ProtobufFieldReader();
const entryReader = new ProtobufFieldReader();

/** Returns the value of the tag with this UTF-8 name, or undefined if the event lacks the tag. */
export function readEventTag(event: Uint8Array, name: Buffer): string | undefined {
  let value: string | undefined;
  reader.over(event, 0, event.length);
  while (reader.next()) {
    if (reader.field !== META || reader.wireType !== 2) continue;
    // If a tag occurs twice, the last value wins.
    value = valueIn(event, { start: reader.start, end: reader.end }, name) ?? value;
  }
  return value;
}

function valueIn(
  event: Uint8Array,
  entry: { readonly start: number; readonly end: number },
  name: Buffer,
): string | undefined {
  let isMeant = false;
  let value = "";
  entryReader.over(event, entry.start, entry.end);
  while (entryReader.next()) {
    const { field, wireType, start, end } = entryReader;
    if (wireType !== 2) continue;
    if (field === 1) isMeant = name.compare(event, start, end) === 0;
    else if (field === 2) {
      value = Buffer.from(event.buffer, event.byteOffset + start, end - start).toString("utf8");
    }
  }
  return isMeant ? value : undefined;
}

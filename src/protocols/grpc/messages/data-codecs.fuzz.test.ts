import assert from "node:assert/strict";
import { test } from "node:test";
import fc from "fast-check";
import type { Type } from "protobufjs/light.js";
import { tryOrUndefined } from "../../../base/or-undefined.ts";
import { createMessageCodec } from "../../message-codec.ts";
import { encodeDataValue } from "./data-values.ts";
import type { DataValue } from "./data-values.ts";
import { findProtoDefinition, messageCodecByName } from "./proto-file.ts";

const general = createMessageCodec(() => findProtoDefinition("cronos_db.DataRequest") as Type);
const own = messageCodecByName("DataRequest");

const text = fc.oneof(fc.string({ unit: "grapheme" }), fc.constant("__proto__"));
const { value } = fc.letrec<{ value: DataValue }>((tie) => ({
  value: fc.oneof(
    { maxDepth: 3 },
    fc.constantFrom(undefined, true, false),
    fc.double(),
    fc.bigInt(),
    text,
    fc.uint8Array(),
    fc.array(tie("value"), { maxLength: 3 }),
    fc.dictionary(text, tie("value"), { maxKeys: 3 }),
  ),
}));
const request = fc.record({
  operation: text,
  namespace: text,
  arguments: fc.array(value.map(encodeDataValue), { maxLength: 4 }),
});

test("the data codecs agree with the general codec, also about damaged messages", () => {
  const damage = fc.array(fc.tuple(fc.nat(), fc.nat(255)), { maxLength: 3 });
  const property = fc.property(request, damage, (message, changes) => {
    const bytes = own.serialize(message);
    assert.deepEqual(bytes, general.serialize(message));
    for (const [at, byte] of changes) bytes[at % bytes.length] = byte;
    const decoded = [own, general].map((codec) => tryOrUndefined(() => codec.deserialize(bytes)));
    assert.deepEqual(decoded[0], decoded[1]);
  });
  fc.assert(property, { numRuns: 1000 });
});

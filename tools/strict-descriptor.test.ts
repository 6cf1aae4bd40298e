import assert from "node:assert/strict";
import { join } from "node:path";
import { test } from "node:test";
import { loadSync } from "@grpc/proto-loader";
import type { MessageTypeDefinition } from "@grpc/proto-loader";
import { ProtobufReader } from "../src/base/protobuf.ts";
import { projectRoot } from "./source-tree.ts";
import { strictFileDescriptor } from "./strict-descriptor.ts";

/** Returns the contents of a message's fields that have the given field number. */
function contents(bytes: Uint8Array, field: number): Uint8Array[] {
  const found: Uint8Array[] = [];
  const reader = new ProtobufReader(bytes);
  for (let tag = reader.tag(); tag !== 0; tag = reader.tag()) {
    if (tag === ((field << 3) | 2)) found.push(reader.view());
    else reader.skip(tag);
  }
  return found;
}

function text(bytes: Uint8Array, field: number): string {
  return Buffer.concat(contents(bytes, field)).toString();
}

function message(file: Uint8Array, name: string): Uint8Array {
  const found = contents(file, 4).find((each) => text(each, 1) === name);
  assert.ok(found !== undefined, `no message ${name}`);
  return found;
}

const definitions = loadSync(join(projectRoot, "proto/cronos_db.proto"), { keepCase: true });
const eventDefinition = definitions["cronos_db.Event"] as MessageTypeDefinition<object, object>;
const files = eventDefinition.fileDescriptorProtos;

test("strictFileDescriptor names map entries as protobuf requires", () => {
  const [file] = files.map(strictFileDescriptor);
  assert.ok(file !== undefined);
  const event = message(file, "Event");
  assert.deepEqual(
    contents(event, 3).map((entry) => text(entry, 1)),
    ["MetaEntry"],
  );
  const meta = contents(event, 2).find((field) => text(field, 1) === "meta");
  assert.equal(meta && text(meta, 6), ".cronos_db.Event.MetaEntry");
  const group = message(file, "ConsumerGroupMetadata");
  assert.deepEqual(
    contents(group, 3).map((entry) => text(entry, 1)),
    ["CommittedOffsetsEntry", "MemberOffsetsEntry", "LagEntry"],
  );
});

test("strictFileDescriptor changes nothing but the names of map entries", () => {
  const before = files[0];
  const after = files.map(strictFileDescriptor)[0];
  assert.ok(before !== undefined && after !== undefined);
  assert.deepEqual(contents(after, 6), contents(before, 6));
  assert.deepEqual(message(after, "PublishRequest"), message(before, "PublishRequest"));
  assert.deepEqual(strictFileDescriptor(after), after);
});

/**
 * Generates code from the .proto files. Reading them at run time would prevent bundling, and
 * parsing them would be the slowest part of server startup.
 *
 *   generate-proto          run this after changing proto/cronos_db.proto
 *
 * generate-proto.test.ts fails when a generated file is out of date.
 */
import { readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { fileURLToPath } from "node:url";
import { protoPath as healthProto } from "grpc-health-check";
import protobuf from "protobufjs";
import descriptor from "protobufjs/ext/descriptor/index.js";
import type { IFileDescriptorSet } from "protobufjs/ext/descriptor/index.js";
import { isMainModule, projectRoot } from "./source-tree.ts";
import { messagesSource, seriesTypesSource } from "./message-types.ts";
import { strictFileDescriptor } from "./strict-descriptor.ts";

const columnsMax = 96;

/** Returns the paths of the .proto files of all services, including health and reflection. */
function protoFiles(): string[] {
  const reflection = new URL(
    "../proto/grpc/reflection/v1/reflection.proto",
    import.meta.resolve("@grpc/reflection"),
  );
  return [join(projectRoot, "proto/cronos_db.proto"), healthProto, fileURLToPath(reflection)];
}

/** Returns the content of each generated file, keyed by path. */
export function generatedSources(): Readonly<Record<string, string>> {
  const root = new protobuf.Root();
  for (const path of protoFiles()) {
    protobuf.parse(readFileSync(path, "utf8"), root, { keepCase: true });
  }
  root.resolveAll();
  return {
    "src/protocols/grpc/messages/definitions.ts": definitionsSource(JSON.stringify(root.toJSON())),
    "src/protocols/grpc/messages/file-descriptors.ts": descriptorsSource(fileDescriptors(root)),
    "src/protocols/grpc/messages/messages.ts": messagesSource(root.lookup("cronos_db")),
    "src/protocols/grpc/messages/series-types.ts": seriesTypesSource(root.lookup("cronos_db")),
  };
}

function definitionsSource(json: string): string {
  return `/**
 * What proto/cronos_db.proto and the standard services define, as protobufjs takes it: JSON.
 * Written by tools/generate-proto.ts.
 */
export const definitionsJson =
${textLines(json, "  ")};
`;
}

function descriptorsSource(files: readonly { name: string; bytes: Buffer }[]): string {
  const rows = files.map(({ name, bytes }) => {
    return `  ${JSON.stringify(name)}:\n${textLines(bytes.toString("base64"), "    ")},\n`;
  });
  return `/**
 * Descriptors of the .proto files (FileDescriptorProto, in base64) by their names, for reflection.
 * Written by tools/generate-proto.ts.
 */
export const fileDescriptors: Readonly<Record<string, string>> = {
${rows.join("")}};
`;
}

function fileDescriptors(root: protobuf.Root): { name: string; bytes: Buffer }[] {
  const { file = [] } = root.toDescriptor("proto3") as protobuf.Message & IFileDescriptorSet;
  return file.map((each) => ({
    name: each.name ?? "",
    bytes: strictFileDescriptor(descriptor.FileDescriptorProto.encode(each).finish()),
  }));
}

/** Formats a long string as a concatenation of literals that each fit on a line. */
function textLines(text: string, indent: string): string {
  const width = columnsMax - indent.length;
  const lines = text.match(new RegExp(`.{1,${width}}`, "g")) ?? [];
  return lines.map((line) => `${indent}'${line}'`).join(" +\n");
}

if (isMainModule(import.meta.filename)) {
  for (const [path, source] of Object.entries(generatedSources())) {
    writeFileSync(join(projectRoot, path), source);
  }
}

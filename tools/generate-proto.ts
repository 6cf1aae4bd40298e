/**
 * Converts the definitions of the .proto files to code: a program that reads them from disk cannot
 * be bundled, and parsing them costs more than anything else that a server does to start.
 *
 *   generate-proto          after a change of proto/cronos_db.proto
 *
 * generate-proto.test.ts fails when a file differs.
 */
import { readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { fileURLToPath } from "node:url";
import { protoPath as healthProto } from "grpc-health-check";
import protobuf from "protobufjs";
import descriptor from "protobufjs/ext/descriptor/index.js";
import type { IFileDescriptorSet } from "protobufjs/ext/descriptor/index.js";
import { isProgram, projectRoot } from "./source-tree.ts";
import { messagesSource, seriesTypesSource } from "./message-types.ts";
import { strictFileDescriptor } from "./strict-descriptor.ts";

const columnsMax = 96;

/** The .proto files of what is served, the standard services included. */
function protoFiles(): string[] {
  const reflection = new URL(
    "../proto/grpc/reflection/v1/reflection.proto",
    import.meta.resolve("@grpc/reflection"),
  );
  return [join(projectRoot, "proto/cronos_db.proto"), healthProto, fileURLToPath(reflection)];
}

/** The sources of the files, by their paths. */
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

/** A long text as the sum of texts that fit the line. */
function textLines(text: string, indent: string): string {
  const width = columnsMax - indent.length;
  const lines = text.match(new RegExp(`.{1,${width}}`, "g")) ?? [];
  return lines.map((line) => `${indent}'${line}'`).join(" +\n");
}

if (isProgram(import.meta.filename)) {
  for (const [path, source] of Object.entries(generatedSources())) {
    writeFileSync(join(projectRoot, path), source);
  }
}

/**
 * A stand-in for grpcurl that supports the options used in the manual:
 *
 *   grpcurl -plaintext [-max-time seconds] -d json host:port package.Service/Method
 *
 * Responses are printed as JSON. The exit status is 1 if the call fails or times out.
 */
import { parseArgs } from "node:util";
import { Client, credentials } from "@grpc/grpc-js";
import { loadSync } from "@grpc/proto-loader";
import type { ServiceDefinition } from "@grpc/proto-loader";
import { join } from "node:path";
import { projectRoot } from "../../tools/source-tree.ts";

// grpcurl's long flags have one dash, but parseArgs() expects two.
const args = process.argv.slice(2).map((word) => word.replace(/^-(\w{2,})/, "--$1"));
const { values, positionals } = parseArgs({
  args,
  allowPositionals: true,
  options: {
    plaintext: { type: "boolean" },
    "max-time": { type: "string" },
    d: { type: "string", short: "d" },
  },
});
const [address = "", method = ""] = positionals;
const [service = "", name = ""] = method.split("/");
const forms = { longs: String, bytes: String, enums: String };
const definition = loadSync(join(projectRoot, "proto/cronos_db.proto"), forms);
const called = (definition[service] as ServiceDefinition)[name];
if (called === undefined) throw new Error(`No method ${method}`);

const client = new Client(address, credentials.createInsecure());
const seconds = Number(values["max-time"] ?? 60);
const call = client.makeBidiStreamRequest(
  called.path,
  called.requestSerialize,
  called.responseDeserialize,
  { deadline: Date.now() + seconds * 1000 },
);
call.on("data", (answer: object) => console.log(JSON.stringify(answer, undefined, 2)));
call.on("error", ({ message }: Error) => {
  console.error(message);
  process.exitCode = 1;
});
call.on("status", () => client.close());
call.end(JSON.parse(values.d ?? "{}"));

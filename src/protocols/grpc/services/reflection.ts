/**
 * Server reflection (v1 and v1alpha, which differ in name only): lets grpcurl and other tools call
 * a server without its .proto files.
 */
import { status as codes } from "@grpc/grpc-js";
import type { Server, ServerDuplexStream } from "@grpc/grpc-js";
import { fileDescriptors } from "../messages/file-descriptors.ts";
import { findProtoDefinition, serviceByFullName } from "../messages/proto-file.ts";

/** A ServerReflectionRequest. Apart from `host`, exactly one field is set. */
export interface ReflectionRequest {
  readonly host?: string;
  readonly file_by_filename?: string;
  readonly file_containing_symbol?: string;
  readonly file_containing_extension?: { readonly containing_type: string };
  readonly all_extension_numbers_of_type?: string;
  readonly list_services?: string;
}

const serviceName = "grpc.reflection.v1.ServerReflection";
const methodName = "ServerReflectionInfo";

/** Adds the reflection service for the services with these names. */
export function addReflection(server: Server, services: readonly string[]): void {
  const { [methodName]: method } = serviceByFullName(serviceName);
  if (method === undefined) return;
  const handler = (call: ServerDuplexStream<ReflectionRequest, object>): void => {
    call.on("data", (request) => call.write(reflectionResponse(request, services)));
    call.on("end", () => call.end());
  };
  for (const version of ["v1", "v1alpha"]) {
    const path = method.path.replace(".v1.", `.${version}.`);
    server.addService({ [methodName]: { ...method, path } }, { [methodName]: handler });
  }
}

export function reflectionResponse(
  request: ReflectionRequest,
  services: readonly string[],
): object {
  return { valid_host: request.host ?? "", original_request: request, ...found(request, services) };
}

function found(request: ReflectionRequest, services: readonly string[]): object {
  const { file_by_filename: file, file_containing_symbol: symbol } = request;
  if (request.list_services !== undefined) {
    return { list_services_response: { service: services.map((name) => ({ name })) } };
  }
  if (file !== undefined) return fileResponse(file, `file ${file}`);
  if (symbol !== undefined) return fileResponse(fileOf(symbol), `symbol ${symbol}`);
  return notFound("extensions: there are none");
}

function fileResponse(name: string | undefined, what: string): object {
  const file = Object.entries(fileDescriptors).find(([each]) => each === name);
  if (file === undefined) return notFound(what);
  return { file_descriptor_response: { file_descriptor_proto: [Buffer.from(file[1], "base64")] } };
}

function notFound(what: string): object {
  const error = { error_code: codes.NOT_FOUND, error_message: `Not found: ${what}` };
  return { error_response: error };
}

/** Returns the name of the .proto file that defines a symbol. Each package has one file. */
function fileOf(symbol: string): string | undefined {
  if (findProtoDefinition(symbol) === null) return undefined;
  const path = symbol.split(".");
  const names = path.map((_, at) => `${path.slice(0, at + 1).join("_")}.proto`);
  return names.find((name) => Object.hasOwn(fileDescriptors, name));
}

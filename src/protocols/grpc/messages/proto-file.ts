/**
 * Looks up the services and message codecs that the .proto files define, for the server and the
 * client. Fields keep their wire names, such as message_id.
 */
import type { MethodDefinition, ServiceDefinition } from "@grpc/grpc-js";
import protobuf from "protobufjs/light.js";
import { CronosError } from "../../../base/errors.ts";
import { getOrCreate } from "../../../base/maps.ts";
import { createMessageCodec } from "../../message-codec.ts";
import type { MessageCodec } from "../../message-codec.ts";
import { withDataCodec } from "./data-codecs.ts";
import { definitionsJson } from "./definitions.ts";

const packageName = "cronos_db";

export const serviceNames = [
  "EventService",
  "ConsumerGroupService",
  "PartitionService",
  "TopicService",
  "ScheduleService",
  "DataService",
  "EnvelopeService",
] as const;

export type ServiceName = (typeof serviceNames)[number];

/** An rpc whose messages are objects. */
export type RpcMethod = MethodDefinition<object, object>;
export type RpcService = Readonly<Record<string, RpcMethod>> & ServiceDefinition;

let loaded: protobuf.Root | undefined;
const services = new Map<ServiceName, RpcService>();
const codecs = new Map<string, MessageCodec>();

/** Returns all definitions of the .proto files, loading them on first use. */
function protoRoot(): protobuf.Root {
  loaded ??= protobuf.Root.fromJSON(JSON.parse(definitionsJson) as protobuf.INamespace);
  return loaded;
}

/** Finds a service, message, field or other definition by its full name, or returns null. */
export function findProtoDefinition(fullName: string): protobuf.ReflectionObject | null {
  let found: protobuf.ReflectionObject | null = protoRoot();
  for (const name of fullName.split(".")) {
    found = found instanceof protobuf.Namespace ? found.get(name) : null;
  }
  return found;
}

/** Returns the full name of a service, as it appears in request paths. */
export function fullServiceName(service: ServiceName): string {
  return `${packageName}.${service}`;
}

/** Returns the rpcs of a CronosDB service. */
export function serviceDefinition(service: ServiceName): RpcService {
  return getOrCreate(services, service, () => serviceByFullName(fullServiceName(service)));
}

/** Returns one rpc of a CronosDB service. Throws INTERNAL if it does not exist. */
export function findRpcMethod(service: ServiceName, name: string): RpcMethod {
  const method = serviceDefinition(service)[name];
  if (method !== undefined) return method;
  throw new CronosError("INTERNAL", `Look up rpc ${service}.${name}: the proto file has none`);
}

/** Returns the rpcs of any service, given its full name. */
export function serviceByFullName(fullName: string): RpcService {
  const service = findProtoDefinition(fullName);
  if (!(service instanceof protobuf.Service)) throw missingDefinitionError("service", fullName);
  const scope = fullName.slice(0, fullName.lastIndexOf("."));
  const methods = service.methodsArray.map((method) => {
    return [method.name, methodDefinition(method, { fullName, scope })] as const;
  });
  return Object.fromEntries(methods);
}

/** Returns the codec of a message type such as "Event". */
export function messageCodecByName(name: string): MessageCodec {
  return getOrCreate(codecs, name, () => codecOf(`${packageName}.${name}`));
}

function methodDefinition(
  method: protobuf.Method,
  { fullName, scope }: { readonly fullName: string; readonly scope: string },
): RpcMethod {
  const request = codecOf(`${scope}.${method.requestType}`);
  const response = codecOf(`${scope}.${method.responseType}`);
  return {
    path: `/${fullName}/${method.name}`,
    requestStream: method.requestStream === true,
    responseStream: method.responseStream === true,
    requestSerialize: request.serialize,
    requestDeserialize: request.deserialize,
    responseSerialize: response.serialize,
    responseDeserialize: response.deserialize,
  };
}

function codecOf(fullName: string): MessageCodec {
  return getOrCreate(codecs, fullName, () => {
    const type = findProtoDefinition(fullName);
    if (!(type instanceof protobuf.Type)) throw missingDefinitionError("message", fullName);
    const general = createMessageCodec(() => type);
    return withDataCodec(fullName, general);
  });
}

function missingDefinitionError(kind: string, name: string): CronosError {
  return new CronosError("INTERNAL", `Look up ${kind} ${name}: the proto file does not have it`);
}

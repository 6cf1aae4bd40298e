import assert from "node:assert/strict";
import { once } from "node:events";
import { test } from "node:test";
import { nextStreamMessage } from "../../../../test/support/grpc-caller.ts";
import { serveFakeEvents } from "../../../../test/support/grpc-fixture.ts";
import { must } from "../../../base/assert.ts";
import { fileDescriptors } from "../messages/file-descriptors.ts";
import { serviceByFullName } from "../messages/proto-file.ts";
import { reflectionResponse } from "./reflection.ts";

const services = ["cronos_db.EventService"];
const ownFile = "cronos_db.proto";

test("reflection is served under both of its names", async (t) => {
  const { caller } = await serveFakeEvents(t);
  const method = must(
    serviceByFullName("grpc.reflection.v1.ServerReflection")["ServerReflectionInfo"],
  );
  for (const version of ["v1", "v1alpha"]) {
    const path = method.path.replace(".v1.", `.${version}.`);
    const stream = caller.streamOf({ ...method, path });
    stream.write({ list_services: "*" });
    const { list_services_response: list } = await nextStreamMessage(stream);
    assert.deepEqual(
      (list as { service: { name: string }[] }).service.map(({ name }) => name),
      [
        "cronos_db.EventService",
        "cronos_db.ConsumerGroupService",
        "cronos_db.PartitionService",
        "cronos_db.TopicService",
        "cronos_db.ScheduleService",
        "cronos_db.DataService",
        "cronos_db.EnvelopeService",
        "grpc.health.v1.Health",
      ],
    );
    stream.end();
    await once(stream.resume(), "end");
  }
});

const symbols = [
  ["cronos_db.EventService", ownFile],
  ["cronos_db.EventService.Publish", ownFile],
  ["cronos_db.Event", ownFile],
  ["cronos_db.Event.topic", ownFile],
  ["grpc.health.v1.HealthCheckResponse.ServingStatus", "grpc_health_v1.proto"],
  ["cronos_db.Nothing", undefined],
  ["cronos_db.EventService.Nothing.More", undefined],
  ["constructor", undefined],
  ["", undefined],
] as const;

for (const [symbol, file] of symbols) {
  test(`reflectionResponse() finds the file of ${JSON.stringify(symbol)}: ${file}`, () => {
    const answer = reflectionResponse({ file_containing_symbol: symbol }, services);
    assert.deepEqual(answer, file === undefined ? missing(answer) : withFile(answer, file));
  });
}

test("reflectionResponse() returns files by name, and finds no extensions", () => {
  const byName = reflectionResponse({ file_by_filename: ownFile }, services);
  assert.deepEqual(byName, withFile(byName, ownFile));
  for (const request of [
    { file_by_filename: "other.proto" },
    { all_extension_numbers_of_type: "cronos_db.Event" },
    { file_containing_extension: { containing_type: "cronos_db.Event" } },
    {},
  ]) {
    const answer = reflectionResponse(request, services);
    assert.deepEqual(answer, missing(answer));
  }
});

function withFile(answer: object, file: string): object {
  const bytes = Buffer.from(must(fileDescriptors[file]), "base64");
  return { ...answer, file_descriptor_response: { file_descriptor_proto: [bytes] } };
}

function missing(answer: object): object {
  const { error_response: error } = answer as { error_response?: { error_message: string } };
  assert.match(must(error).error_message, /^Not found: /);
  return { ...answer, error_response: { ...error, error_code: 5 } };
}

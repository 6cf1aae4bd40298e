import assert from "node:assert/strict";
import { test } from "node:test";
import { setImmediate as turn } from "node:timers/promises";
import { Metadata, status } from "@grpc/grpc-js";
import { must } from "../../../base/assert.ts";
import { runHandler } from "./run-handler.ts";
import type { RegisteredRpc } from "./run-handler.ts";
import type { InterceptedCall } from "./served-call.ts";

const fillsWindow = "a response that the client has not read yet";

/** Runs a handler for one request; `sent` has its messages and its status. */
function run(responseStream: boolean, handler: RegisteredRpc["handler"]) {
  const sent: unknown[] = [];
  const started: Parameters<InterceptedCall["start"]>[0][] = [];
  const call: Partial<InterceptedCall> = {
    start: (given) => void started.push(given),
    startRead: () => {},
    sendMessage: (message, done) => {
      sent.push(message);
      if (message !== fillsWindow) done();
    },
    sendStatus: ({ code, details }) => sent.push(`${status[code]}: ${details}`),
  };
  runHandler(
    call as InterceptedCall,
    { requestStream: false, responseStream, handler } as RegisteredRpc,
  );
  const listener = must(started[0]);
  listener.onReceiveMetadata(new Metadata());
  listener.onReceiveMessage("request");
  listener.onReceiveHalfClose();
  return { sent, listener };
}

test("a handler's response is followed by OK", () => {
  const { sent } = run(false, (call, respond) => respond(null, `${call.request} answered`));
  assert.deepEqual(sent, ["request answered", "OK: OK"]);
});

test("OK does not wait until the client has read a large response", () => {
  const { sent } = run(false, (_call, respond) => respond(null, fillsWindow));
  assert.deepEqual(sent, [fillsWindow, "OK: OK"]);
});

test("a handler's exception is hidden from the client", () => {
  assert.deepEqual(run(false, () => assert.fail("secret")).sent, ["UNKNOWN: Unknown error"]);
});

test("a stream fails after the messages that were written", async () => {
  const { sent } = run(true, (call) => {
    if ("write" in call) call.write("part");
    call.emit("error", { code: status.ABORTED, details: "Deleted" });
  });
  await turn();
  assert.deepEqual(sent, ["part", "ABORTED: Deleted"]);
});

test("the handler of a stream learns that its call was cancelled", async () => {
  const heard: string[] = [];
  const { listener } = run(true, (call) => {
    for (const name of ["cancelled", "close"]) call.once(name, () => heard.push(name));
  });
  listener.onCancel();
  await turn();
  assert.deepEqual(heard, ["cancelled", "close"]);
});

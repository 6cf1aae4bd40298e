/** Calls EnvelopeService.Exchange using only the proto file, as a third-party client would. */
import { once } from "node:events";
import type { TestContext } from "node:test";
import { Client, credentials } from "@grpc/grpc-js";
import { must } from "../../src/base/assert.ts";
import { serviceDefinition } from "../../src/protocols/grpc/messages/proto-file.ts";
import { until } from "./until.ts";

export interface WireEnvelope {
  readonly call: number;
  readonly kind: string;
  readonly bytes: Buffer;
  readonly number: number;
  readonly metadata: string;
}

export function openExchange(t: TestContext, address: string) {
  const client = new Client(address, credentials.createInsecure());
  const method = must(serviceDefinition("EnvelopeService")["Exchange"]);
  const encode = (sent: object): Buffer => {
    return Buffer.isBuffer(sent) ? sent : method.requestSerialize(sent);
  };
  const stream = client.makeBidiStreamRequest(method.path, encode, method.responseDeserialize);
  t.after(() => {
    stream.cancel();
    client.close();
  });
  const received: WireEnvelope[] = [];
  stream.on("data", ({ envelopes }) => received.push(...envelopes)).on("error", () => {});
  return {
    stream,
    received,
    accepted: once(stream, "metadata").catch(() => {}),
    ended: new Promise<{ code: number; details: string }>((done) => stream.once("status", done)),
    send: (...envelopes: Partial<WireEnvelope>[]) => void stream.write({ envelopes }),
    /** Waits for the first envelope with the given call number and kind. */
    next: (call: number, kind: string): Promise<WireEnvelope> => {
      return until(() => received.find((each) => each.call === call && each.kind === kind));
    },
  };
}

export function openCallEnvelope(call: number, rpc: string, metadata = ""): Partial<WireEnvelope> {
  return { call, kind: "OPEN", bytes: Buffer.from(`/cronos_db.${rpc}`), metadata };
}

/** Returns the envelopes that make up a call with a single request. */
export function unaryCallEnvelopes(
  call: number,
  rpc: string,
  bytes: Buffer,
): Partial<WireEnvelope>[] {
  return [openCallEnvelope(call, rpc), { call, kind: "MESSAGE", bytes }, { call, kind: "END" }];
}

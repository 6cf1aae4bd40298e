/**
 * A client-side ClientCallMultiplexer on top of fake gRPC calls, for which the test plays the
 * server.
 */
import { Metadata } from "@grpc/grpc-js";
import { must } from "../../src/base/assert.ts";
import type { GrpcCallStream, CallListener } from "../../src/client/multiplexed-call.ts";
import { ClientCallMultiplexer } from "../../src/client/client-call-multiplexer.ts";
import { SimulatedClock } from "../../src/ports/simulated-clock.ts";
import { encodeEnvelopes } from "../../src/protocols/grpc/envelopes/envelope.ts";
import type { Envelope } from "../../src/protocols/grpc/envelopes/envelope.ts";

export function fakeExchange() {
  const clock = new SimulatedClock();
  /** The recorded steps of each underlying gRPC call. The first call carries the exchange. */
  const plain: { readonly steps: string[]; listener?: CallListener }[] = [];
  const plainCall = (path: string): GrpcCallStream => {
    const seen: (typeof plain)[number] = { steps: [path] };
    plain.push(seen);
    const call: Partial<GrpcCallStream> = {
      start: (_metadata, listener) => void (seen.listener = listener),
      startRead: () => {},
      halfClose: () => void seen.steps.push("end"),
      cancelWithStatus: () => void seen.steps.push("cancel"),
      sendMessageWithContext: ({ callback }, message) => {
        seen.steps.push(message.toString());
        callback?.();
      },
    };
    return call as GrpcCallStream;
  };
  const exchange = new ClientCallMultiplexer(plainCall("/Exchange"), {
    clock,
    target: "target",
    plainCall,
    onUnsupported: () => {},
    onEnded: () => {},
  });
  const outer = must(plain[0]?.listener);
  /** Starts a call. The messages and the status that it receives are collected in `heard`. */
  const begin = (path: string) => {
    const heard: (string | number)[] = [];
    const call = exchange.createCall(path);
    call.start(new Metadata(), {
      onReceiveMetadata: () => {},
      onReceiveMessage: (message: Buffer) => void heard.push(message.toString()),
      onReceiveStatus: ({ code }) => void heard.push(code),
    });
    const send = (text: string, callback = () => {}): void => {
      call.sendMessageWithContext({ callback }, Buffer.from(text));
    };
    return { call, heard, send };
  };
  return {
    clock,
    exchange,
    plain,
    begin,
    accept: () => outer.onReceiveMetadata(new Metadata()),
    answer: (...envelopes: Envelope[]) => outer.onReceiveMessage(encodeEnvelopes(envelopes)),
    end: (code: number) => outer.onReceiveStatus({ code, details: "", metadata: new Metadata() }),
  };
}

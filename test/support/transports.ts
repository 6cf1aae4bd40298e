/** Runs tests of connect() over both carriers of an exchange. */
import { test } from "node:test";
import type { TestContext } from "node:test";
import { GreetingDetector } from "../../src/protocols/grpc/envelopes/greeting-detector.ts";
import type { ClientSocket } from "../../src/protocols/open-port.ts";

export type Transport = "a socket" | "gRPC";

/** Makes this process's listeners speak only HTTP/2, as an earlier release or a proxy does. */
export function serveOnlyHttp2(t: TestContext): void {
  const { take } = GreetingDetector.prototype;
  function takeAsHttp2(this: GreetingDetector, socket: ClientSocket): void {
    this.stop();
    take.call(this, socket);
  }
  t.mock.method(GreetingDetector.prototype, "take", takeAsHttp2);
}

export function testOnEachTransport(
  name: string,
  run: (t: TestContext, transport: Transport) => Promise<void>,
): void {
  test(`${name}, over a socket`, (t) => run(t, "a socket"));
  test(`${name}, over gRPC`, (t) => {
    serveOnlyHttp2(t);
    return run(t, "gRPC");
  });
}

/** Uses up a message allowance, so that every other large request must wait. */
import assert from "node:assert/strict";
import { SMALL_MESSAGE_BYTES } from "../../src/protocols/message-allowance.ts";
import type { MessageAllowance } from "../../src/protocols/message-allowance.ts";
import { until } from "./until.ts";

const HELD_BYTES = 2 ** 30;
export const LARGE_BYTES = 1024 * 1024;

/**
 * Asserts that a request of LARGE_BYTES waits while a small one is answered, and that it then
 * succeeds and is released. The allowance needs a simulated clock, so that the wait does not end.
 */
export async function assertLargeRequestWaits(
  allowance: MessageAllowance,
  send: (bytes: number) => Promise<unknown>,
): Promise<void> {
  const holder = allowance.begin({ resume() {}, disconnect() {} });
  holder.receive(HELD_BYTES);
  const large = send(LARGE_BYTES);
  await until(() => allowance.bytes > HELD_BYTES);
  for (let count = 0; count < 5; count++) await send(10);
  const readBytes = allowance.bytes - HELD_BYTES;
  assert.ok(readBytes > 0 && readBytes < 2 * SMALL_MESSAGE_BYTES, `${readBytes} bytes were read`);
  holder.release();
  await large;
  await until(() => allowance.bytes === 0);
}

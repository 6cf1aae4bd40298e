/**
 * When a client disconnects, Bun 1.3 emits "close" on the socket, but not on the response as Node
 * does. Subscriptions, long polls and limits all end on that event, so a subscriber that has left
 * would keep getting events until their timeouts.
 */
import type { Server } from "node:http";
import { runtime } from "../../ports/runtime.ts";

export function closeAbortedResponses(server: Server): void {
  if (runtime !== "bun") return;
  server.on("request", ({ socket }, response) => {
    const close = (): void => void response.emit("close");
    socket.once("close", close);
    response.once("close", () => socket.off("close", close));
  });
}

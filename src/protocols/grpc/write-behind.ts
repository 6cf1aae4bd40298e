/**
 * Prevents a deadlock between two HTTP/2 sessions of Node. A session stops reading while its own
 * write is in progress. If both ends write more than the connection holds, as large receive windows
 * allow, each waits for the other to read. So one end must report its writes as done at once.
 */
import { Duplex } from "node:stream";

/**
 * The peer's receive window limits the data of calls to less than this, but not their headers.
 * Above it, writes wait for the connection as usual.
 */
export const UNSENT_BYTES_MAX = 64 * 1024 * 1024;

/** Returns a stream over `connection` whose writes wait in memory. Closing either closes both. */
export function withWriteBehind(connection: Duplex): Duplex {
  const stream = new Duplex({
    read: () => void connection.resume(),
    writev(chunks, done) {
      if (!connection.writable) return done();
      connection.cork();
      for (const { chunk } of chunks) connection.write(chunk);
      connection.uncork();
      if (connection.writableLength <= UNSENT_BYTES_MAX) return done();
      const resume = (): void => {
        connection.off("drain", resume).off("close", resume);
        done();
      };
      return void connection.on("drain", resume).on("close", resume);
    },
    final(done) {
      connection.end();
      done();
    },
    destroy(error, done) {
      connection.destroy();
      done(error);
    },
  });
  connection.on("data", (chunk: Buffer) => stream.push(chunk) || connection.pause());
  // The last replies may still be buffered, so the stream closes only after they have been read.
  const end = (): void => void stream.push(null);
  connection.once("end", end).once("close", end);
  connection.on("error", (error) => stream.destroy(error));
  if (connection.destroyed) end();
  return stream.on("error", () => {}).once("end", () => stream.destroy());
}

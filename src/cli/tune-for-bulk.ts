/** For commands that pass gigabytes through a small heap. */
import { setFlagsFromString } from "node:v8";

/**
 * Node gives each read of a socket or stream a new buffer, so V8 collects the whole heap all the
 * time. In steps and beside the program, that takes a third of the command's processor time, which
 * a server on the same machine lacks. Nobody waits for a command's short pauses.
 */
export function tuneForBulk(): void {
  setFlagsFromString("--no-incremental-marking");
}

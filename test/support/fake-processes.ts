/** The processes of a server as connect() meets them: each address gives connections in turn. */
import type { Client } from "@grpc/grpc-js";

export class FakeChannel {
  token: string | undefined;
  isReady = true;
  isInUse = false;
  isAborted = false;

  async identify(): Promise<void> {}

  abort(): void {
    this.isAborted = true;
  }
}

/** `tokens` is by address. Other addresses are unreachable. */
export function fakeProcesses(tokens: Readonly<Record<string, readonly string[]>>) {
  const opened: FakeChannel[] = [];
  const open = (address: string): Client => {
    const [channel, there = []] = [new FakeChannel(), tokens[address]];
    channel.token = there[opened.length % there.length];
    opened.push(channel);
    const close = (): void => void (channel.isReady = false);
    return { getChannel: () => channel, close } as unknown as Client;
  };
  const connected = () => opened.filter(({ isReady }) => isReady).map(({ token }) => token);
  return { open, opened, connected };
}

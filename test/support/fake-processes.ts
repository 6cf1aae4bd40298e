/** Fakes the processes of a server for connect(). Connections reach them in round-robin order. */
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

/** `tokens` lists the process tokens behind each address. Other addresses are unreachable. */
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

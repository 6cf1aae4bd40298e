/** Channels over Unix sockets. An address is a path; its directory decides who may connect. */
import { once } from "node:events";
import { rm } from "node:fs/promises";
import { connect, createServer } from "node:net";
import type { Socket } from "node:net";
import type { Channel, Listening, Network } from "./network.ts";

export class RealNetwork implements Network {
  async listen(address: string, accept: (channel: Channel) => void): Promise<Listening> {
    await removeSocket(address);
    const server = createServer((socket) => accept(channelOf(socket))).listen(address);
    await once(server, "listening");
    return { close: () => void server.close() };
  }

  async connect(address: string): Promise<Channel> {
    const socket = connect(address);
    await once(socket, "connect");
    return channelOf(socket);
  }
}

/** That of a process that has ended. */
export function removeSocket(path: string): Promise<void> {
  return rm(path, { force: true });
}

function channelOf(socket: Socket): Channel {
  // The reason does not matter: "close" follows.
  socket.on("error", () => {});
  return {
    get waitingBytes() {
      return socket.writableLength;
    },
    read(reader) {
      socket.on("data", (bytes: Buffer) => reader.data(bytes));
      socket.once("close", () => reader.closed());
    },
    write: (bytes) => void socket.write(bytes),
    close: () => void socket.destroy(),
  };
}

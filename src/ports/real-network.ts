/** Channels over local sockets. An address is a path; its directory decides who may connect. */
import { once } from "node:events";
import { connect, createServer } from "node:net";
import type { Socket } from "node:net";
import { removeSocket, socketAddress } from "./local-socket.ts";
import type { Channel, NetworkListener, Network } from "./network.ts";

export class RealNetwork implements Network {
  async listen(address: string, accept: (channel: Channel) => void): Promise<NetworkListener> {
    await removeSocket(address);
    const server = createServer((socket) => accept(channelOf(socket)));
    await once(server.listen(socketAddress(address)), "listening");
    return { close: () => void server.close() };
  }

  async connect(address: string): Promise<Channel> {
    const socket = connect(socketAddress(address));
    await once(socket, "connect");
    return channelOf(socket);
  }
}

function channelOf(socket: Socket): Channel {
  // Ignore socket errors, because a "close" event always follows.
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

/**
 * Starts a listener with its first connection. Building the HTTP routes takes about 100 ms, for
 * which the clients of all protocols would otherwise wait at each change of the leader.
 */
import type { ConnectionAcceptor, ClientSocket, PortOpener } from "../protocols/open-port.ts";
import type { ListenAddress } from "./config/listen-address.ts";
import type { RunningListener } from "./server.ts";

export async function listenLazily(
  address: ListenAddress,
  openPort: PortOpener,
  start: (openPort: PortOpener) => Promise<RunningListener>,
): Promise<RunningListener> {
  let starting: Promise<unknown> | undefined;
  let listener: RunningListener | undefined;
  let acceptor: ConnectionAcceptor | undefined;
  const attach: PortOpener = async (_, given) => {
    acceptor = given;
    return { ...address, close: async () => {} };
  };
  const take = async (socket: ClientSocket, accept: () => void): Promise<void> => {
    socket.on("error", () => {});
    await (starting ??= start(attach).then((started) => (listener = started)));
    if (!socket.destroyed) accept();
  };
  const { host, port, close } = await openPort(address, {
    accept: (socket) => void take(socket, () => acceptor?.accept(socket)),
    acceptRelayed: (socket) => void take(socket, () => acceptor?.acceptRelayed(socket)),
  });
  return {
    address: { host, port },
    connections: () => listener?.connections?.() ?? 0,
    close: async () => void (await Promise.all([close(), starting?.then(() => listener?.close())])),
  };
}

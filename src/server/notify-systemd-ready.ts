/** Reports to a service manager that the server is ready (sd_notify, `Type=notify` of systemd). */

/**
 * Sends the notification by running systemd-notify, because Node has no Unix datagram sockets.
 * Resolves with a warning if that fails.
 */
export async function notifySystemdReady(env: NodeJS.ProcessEnv): Promise<string | undefined> {
  if (!env["NOTIFY_SOCKET"]) return undefined;
  const { execFile } = await import("node:child_process");
  return new Promise((resolve) => {
    execFile("systemd-notify", ["--ready"], { env }, (error) => {
      if (error === null) return resolve(undefined);
      const cause = error.message.trim().replaceAll("\n", ": ");
      resolve(`Cannot report readiness to NOTIFY_SOCKET (${cause}): use Type=exec in the unit`);
    });
  });
}

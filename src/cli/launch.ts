/** Declares the paths and the callback that main.ts passes to the bundled program. */
export interface LaunchOptions {
  readonly consoleFolder: string;
  /** The path of the script for a cluster node's lease thread. */
  readonly leaseProgram: string;
  /** Called when a server is ready, or another command begins. May be called again. */
  readonly onStarted: () => void;
}

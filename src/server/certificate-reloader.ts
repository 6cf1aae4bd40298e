/**
 * The certificate of a running server. Its files are read again every few seconds, and at each
 * reload: comparing the content detects every way of replacing them (a new file, a changed symbolic
 * link to a file or directory), which watching a file does not.
 *
 * Invalid files, for instance half-written ones, are ignored: the old certificate stays in use.
 */
import { CronosError, toCronosError } from "../base/errors.ts";
import { WarningThrottle } from "../engine/common/warning-throttle.ts";
import type { Clock, Timer } from "../ports/clock.ts";
import type { ListenerTlsSettings, TlsCredentials } from "../protocols/tls-detecting-port.ts";
import { readTlsCredentials, tlsFilesSnapshot } from "./config/read-tls.ts";
import type { ValidatedTlsCredentials } from "./config/read-tls.ts";
import type { TlsFiles, TlsSettings } from "./config/server-config.ts";
import type { ServerLog } from "./server.ts";

/** Interval between two reads of the files. */
const pollMs = 10_000;
/** How long before the expiry warnings start; at most a quarter of the certificate's lifetime. */
const warnMsMax = 14 * 86_400_000;

export interface CertificateReloaderDependencies {
  readonly clock: Clock;
  readonly log: ServerLog;
  /** The certificate as another process has read it, which is used until the files change. */
  readonly checked?: ValidatedTlsCredentials | undefined;
}

export class CertificateReloader implements ListenerTlsSettings {
  readonly isOnly: boolean;
  #files: TlsFiles;
  readonly #deps: CertificateReloaderDependencies;
  readonly #refusals: WarningThrottle;
  #current: ValidatedTlsCredentials;
  /** The content of the files when they were last read, used to detect changes. */
  #seen: string | undefined;
  /** The last warning that was logged about the validity. */
  #warning = "";
  #timer: Timer | undefined;

  /** Loads the certificate. Throws INVALID_ARGUMENT, naming the setting and the file. */
  constructor(files: TlsSettings, deps: CertificateReloaderDependencies) {
    this.#files = files;
    this.#deps = deps;
    const { clock, log } = deps;
    this.#refusals = new WarningThrottle({ clock, warn: (message) => log.warn({}, message) });
    this.isOnly = files.isOnly;
    this.#seen = tlsFilesSnapshot(files);
    this.#current = deps.checked ?? readTlsCredentials(files);
    this.#warn();
    this.#schedulePoll();
  }

  get content(): TlsCredentials {
    return this.#current.content;
  }

  get checked(): ValidatedTlsCredentials {
    return this.#current;
  }

  /** The expiry time, in Unix milliseconds. */
  get validTo(): number {
    return this.#current.validTo;
  }

  /**
   * Reloads the certificate, possibly from different files, and logs the result. If the files are
   * invalid, throws INVALID_ARGUMENT and keeps the old certificate.
   */
  reload(files: TlsFiles = this.#files): void {
    const seen = tlsFilesSnapshot(files);
    if (seen !== undefined) return this.#use(files, seen);
    const { cert, key, ca } = this.#files;
    if (files.cert !== cert || files.key !== key || files.ca !== ca) {
      const text = "Cannot read the new tls-cert, tls-key and tls-ca: expected regular files";
      throw new CronosError("INVALID_ARGUMENT", text);
    }
    this.#deps.log.info({}, "The certificate is not in files: it is read only at startup");
  }

  refused(client: string, reason: string): void {
    this.#refusals.warn("tls", `TLS connection from ${client} refused: ${reason}`);
  }

  close(): void {
    this.#timer?.cancel();
  }

  #schedulePoll(): void {
    this.#timer = this.#deps.clock.after(pollMs, () => {
      this.#poll();
      this.#warn();
      this.#schedulePoll();
    });
  }

  #poll(): void {
    const seen = tlsFilesSnapshot(this.#files);
    if (seen === this.#seen || seen === undefined) return;
    this.#seen = seen;
    try {
      this.#use(this.#files, seen);
    } catch (error) {
      this.#deps.log.warn({}, `The old certificate stays in use: ${toCronosError(error).message}`);
    }
  }

  #use(files: TlsFiles, seen: string): void {
    this.#current = readTlsCredentials(files);
    this.#files = files;
    this.#seen = seen;
    const details = { tlsCert: files.cert, validTo: isoTime(this.validTo) };
    this.#deps.log.info(details, "The certificate was reloaded: new connections use it");
    this.#warn();
  }

  /** Logs once that clients reject the certificate, or will soon. */
  #warn(): void {
    const warning = warningOf(this.#current, this.#deps.clock.now());
    if (warning !== "" && warning !== this.#warning) {
      this.#deps.log.warn({}, `tls-cert ${this.#files.cert} ${warning}`);
    }
    this.#warning = warning;
  }
}

function warningOf({ validFrom, validTo }: ValidatedTlsCredentials, now: number): string {
  if (now >= validTo) return `has expired at ${isoTime(validTo)}: clients reject it`;
  if (now < validFrom) return `is not valid before ${isoTime(validFrom)}: clients reject it`;
  const isSoon = validTo - now < Math.min(warnMsMax, (validTo - validFrom) / 4);
  return isSoon ? `expires at ${isoTime(validTo)}: renew it` : "";
}

function isoTime(at: number): string {
  return new Date(at).toISOString();
}

// SPDX-License-Identifier: Apache-2.0
import type { Schemas } from "../api/client";
import { quote } from "../format/command";

/** The failure hook that the dialog for the host's backups maintains. */
export const ALERT_HOOK = "backup-alerts";
export const LOCAL_MAIL = "smtp://localhost";

type Target = { url?: string | null; command?: string | null };

/** Mail is sent with SMTP, because the upkeep service cannot run the setuid `sendmail`. */
export function alertTarget(recipient: string, server: string): { url?: string; command?: string } {
  if (/^https?:\/\//.test(recipient)) return { url: recipient };
  const to = quote(recipient);
  const mail = String.raw`printf 'From: %s\nTo: %s\nSubject: Varve on %s: %s\n\n%s\n' ${to} ${to} "$VARVE_HOOK_HOST" "$VARVE_HOOK_EVENT" "$VARVE_HOOK_TEXT"`;
  return {
    command: `${mail} | curl -sS --crlf -T - --url ${quote(server)} --mail-from ${to} --mail-rcpt ${to}`,
  };
}

/** A new recipient changes neither the pattern nor the time-out of the stored hook. */
export const alertRequest = (
  recipient: string,
  server: string,
  stored: Pick<Schemas["Hook"], "match" | "timeoutSeconds"> | undefined,
) => ({
  on: "failure" as const,
  match: stored?.match ?? undefined,
  timeout: stored && `${stored.timeoutSeconds}s`,
  ...alertTarget(recipient, server),
});

/** The inverse of `alertTarget`. The recipient is empty for any other command. */
export function alertFields(hook: Target | undefined) {
  const [, server = "", recipient = ""] =
    /--url (\S+) --mail-from (\S+)/.exec(hook?.command ?? "") ?? [];
  return alertTarget(recipient, server).command === hook?.command
    ? { recipient, server }
    : { recipient: hook?.url ?? "", server: LOCAL_MAIL };
}

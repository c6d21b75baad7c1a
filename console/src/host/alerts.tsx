// SPDX-License-Identifier: Apache-2.0
import { Checkbox, TextInput } from "@mantine/core";
import { api, result, type Schemas } from "../api/client";
import { command, option } from "../format/command";
import { useMail } from "../settings/mail";
import { useFlag, useText } from "../ui/state";
import type { Step } from "./setup";

/** The hooks that the dialog for the host's backups maintains. */
const HOOKS = { failure: "backup-alerts", report: "backup-report" };

const path = (name: string) => ({ params: { path: { name } } });

const removal = (name: string, text: string): Step => ({
  text,
  command: command("hook remove", name),
  run: () => result(api.DELETE("/hooks/{name}", path(name))),
});

/** Whom to tell of a failure, and of each night. */
export function useAlerts(hooks: Schemas["Hook"][]) {
  const stored = (on: keyof typeof HOOKS) => hooks.find(({ name }) => name === HOOKS[on]);
  const alerts = stored("failure");
  const before = alerts?.url ?? alerts?.mail?.to.join(", ") ?? "";
  const [recipient, recipientInput] = useText(before);
  const [reports, reportsInput] = useFlag(Boolean(stored("report")));
  const isUrl = /^https?:\/\//.test(recipient);
  const isMail = recipient !== "" && !isUrl;
  const mail = useMail(alerts?.mail, reports && !stored("report"));
  const changed = recipient !== before || (isMail && mail.changed);

  /** A new recipient changes neither the pattern nor the time-out of the stored hook. */
  function set(on: keyof typeof HOOKS): Step {
    const name = HOOKS[on];
    const old = stored(on);
    const kept = { match: old?.match ?? undefined, timeout: old && `${old.timeoutSeconds}s` };
    const what =
      on === "report"
        ? "Send a report of each night"
        : `Report failures${kept.match ? ` of ${kept.match}` : ""}`;
    return {
      text: `${what} to ${recipient}${isUrl ? "" : ` through ${mail.server}`}, and send a test now.${old ? ` This replaces the hook ${name}.` : ""}`,
      command: command(
        "hook set",
        name,
        ["--on", on],
        option("--match", kept.match),
        option("--timeout", kept.timeout),
        isUrl ? option("--url", recipient) : mail.options(recipient),
      ),
      async run() {
        const body = { on, ...kept, ...(isUrl ? { url: recipient } : mail.body(recipient)) };
        await result(api.PUT("/hooks/{name}", { ...path(name), body }));
        // A broken mail server is no reason to go without backups.
        return result(api.POST("/hooks/{name}/test", path(name))).catch((error: Error) => ({
          warnings: [`The test was not delivered: ${error.message}`],
        }));
      },
    };
  }

  const steps: Step[] = [];
  if (changed)
    steps.push(recipient ? set("failure") : removal(HOOKS.failure, "Stop sending alerts."));
  if (reports && recipient && (changed || !stored("report"))) steps.push(set("report"));
  if (stored("report") && (!reports || (changed && !recipient)))
    steps.push(removal(HOOKS.report, "Stop sending reports."));
  return {
    steps,
    field: (
      <TextInput
        label="Report failures to"
        name="mail"
        placeholder="An email address, or the URL of a webhook"
        title="Email addresses, or a URL that starts with https://"
        description={alerts?.command && "A command reports them now. An address replaces it."}
        pattern="\s*(https?://\S+|[^\s@,]+@[^\s@,]+(\s*,\s*[^\s@,]+@[^\s@,]+)*)\s*"
        {...recipientInput}
      />
    ),
    moreField: recipient && (
      <>
        <Checkbox label="Also send a report of each night" {...reportsInput} />
        {isMail && mail.fields}
      </>
    ),
  };
}

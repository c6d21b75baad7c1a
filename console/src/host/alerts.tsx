// SPDX-License-Identifier: Apache-2.0
import { TextInput } from "@mantine/core";
import { api, result, type Schemas } from "../api/client";
import { command, option } from "../format/command";
import { useText } from "../ui/state";
import { ALERT_HOOK, alertFields, alertRequest } from "./alertHook";
import type { Step } from "./setup";

const params = { path: { name: ALERT_HOOK } };

const REMOVAL: Step = {
  text: "Stop sending alerts.",
  command: command("hook remove", ALERT_HOOK),
  run: () => result(api.DELETE("/hooks/{name}", { params })),
};

function hookStep(recipient: string, server: string, hook: Schemas["Hook"] | undefined): Step {
  const body = alertRequest(recipient, server, hook);
  return {
    text: `Report failures${body.match ? ` of ${body.match}` : ""} to ${recipient}${body.url ? "" : ` through ${server}`}, and send a test now.${hook ? ` This replaces the hook ${ALERT_HOOK}.` : ""}`,
    command: command(
      "hook set",
      ALERT_HOOK,
      ["--on", "failure"],
      option("--match", body.match),
      option("--timeout", body.timeout),
      option("--url", body.url),
      option("--command", body.command),
    ),
    async run() {
      await result(api.PUT("/hooks/{name}", { params, body }));
      // A broken mail server is no reason to go without backups.
      return result(api.POST("/hooks/{name}/test", { params })).catch((error: Error) => ({
        warnings: [`The test alert was not delivered: ${error.message}`],
      }));
    },
  };
}

/** Whom to tell of a failure. */
export function useAlerts(hooks: Schemas["Hook"][]) {
  const hook = hooks.find(({ name }) => name === ALERT_HOOK);
  const stored = alertFields(hook);
  const [recipient, recipientInput] = useText(stored.recipient);
  const [server, serverInput] = useText(stored.server);
  const changed = recipient !== stored.recipient || (recipient !== "" && server !== stored.server);
  return {
    steps: changed ? [recipient ? hookStep(recipient, server, hook) : REMOVAL] : [],
    field: (
      <TextInput
        label="Report failures to"
        name="url"
        placeholder="An email address, or the URL of a webhook"
        title="An email address, or a URL that starts with https://"
        pattern="\s*(https?://\S+|[\w.+\-]+@[\w.\-]+)\s*"
        {...recipientInput}
      />
    ),
    moreField: (
      <TextInput
        label="Mail server"
        description="It must accept mail without a login."
        required
        pattern="smtps?://\S+"
        {...serverInput}
      />
    ),
  };
}

// SPDX-License-Identifier: Apache-2.0
import { TextInput } from "@mantine/core";
import { api, result, type Schemas } from "../api/client";
import { command, option } from "../format/command";
import { useText } from "../ui/state";
import { ALERT_HOOK, alertFields, alertTarget } from "./alertHook";
import type { Step } from "./setup";

const params = { path: { name: ALERT_HOOK } };

const REMOVAL: Step = {
  text: "Stop sending alerts.",
  command: command("hook remove", ALERT_HOOK),
  run: () => result(api.DELETE("/hooks/{name}", { params })),
};

function hookStep(recipient: string, server: string): Step {
  const target = alertTarget(recipient, server);
  return {
    text: `Report failures to ${recipient}${target.url ? "" : ` through ${server}`}, and send a test now.`,
    command: command(
      "hook set",
      ALERT_HOOK,
      ["--on", "failure"],
      option("--url", target.url),
      option("--command", target.command),
    ),
    async run() {
      await result(api.PUT("/hooks/{name}", { params, body: { on: "failure", ...target } }));
      // A broken mail server is no reason to go without backups.
      return result(api.POST("/hooks/{name}/test", { params })).catch((error: Error) => ({
        warnings: [`The test alert was not delivered: ${error.message}`],
      }));
    },
  };
}

/** Whom to tell of a failure. */
export function useAlerts(hooks: Schemas["Hook"][]) {
  const stored = alertFields(hooks.find(({ name }) => name === ALERT_HOOK));
  const [recipient, recipientInput] = useText(stored.recipient);
  const [server, serverInput] = useText(stored.server);
  const changed = recipient !== stored.recipient || (recipient !== "" && server !== stored.server);
  return {
    steps: changed ? [recipient ? hookStep(recipient, server) : REMOVAL] : [],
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

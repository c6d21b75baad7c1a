// SPDX-License-Identifier: Apache-2.0
import { Textarea, TextInput } from "@mantine/core";
import { useState } from "react";
import type { Schemas } from "../api/client";
import { option } from "../format/command";
import { useText } from "../ui/state";

const LOCAL_SERVER = "smtp://localhost";

export const ADDRESSES = /^[^\s@,/]+@[^\s@,/]+(\s*,\s*[^\s@,/]+@[^\s@,/]+)*$/;

/**
 * The settings of a mail hook, as fields, as a request and as options.
 *
 * @param copied another hook gets these settings, and cannot have the stored password
 */
export function useMail(stored: Schemas["MailTarget"] | null | undefined, copied = false) {
  const [server, serverInput] = useText(stored?.server ?? LOCAL_SERVER);
  const [user, userInput] = useText(stored?.user ?? "");
  const [from, fromInput] = useText(stored?.from ?? "");
  const [ca, caInput] = useText(stored?.ca ?? "");
  const [password, setPassword] = useState("");
  const sameCa = ca === (stored?.ca ?? "").trim();
  const sameLogin =
    server === (stored?.server ?? LOCAL_SERVER) && user === (stored?.user ?? "") && sameCa;
  const split = (recipients: string) => recipients.split(/\s*,\s*/);
  return {
    server,
    changed: !sameLogin || from !== (stored?.from ?? "") || password !== "",
    body: (recipients: string) => ({
      mail: split(recipients),
      mailServer: server,
      mailFrom: from || undefined,
      mailUser: user || undefined,
      mailPassword: (user && password) || undefined,
      mailCa: (sameCa ? stored?.ca : ca) || undefined,
    }),
    options: (recipients: string) => [
      ...split(recipients).flatMap((each) => option("--mail", each)),
      ...option("--mail-server", server !== LOCAL_SERVER && server),
      ...option("--mail-from", from),
      ...option("--mail-user", user),
      ...option("--mail-password-file", user && password && "FILE"),
      ...option("--mail-ca", ca && "FILE"),
    ],
    fields: (
      <>
        <TextInput
          label="Mail server"
          name="mailServer"
          description="smtp://HOST:587 for STARTTLS, or smtps://HOST for TLS."
          required
          pattern="\s*smtps?://\S+\s*"
          {...serverInput}
        />
        <div className="pair">
          <TextInput label="Mail login" name="mailUser" placeholder="None" {...userInput} />
          <TextInput
            label="Mail password"
            name="mailPassword"
            type="password"
            autoComplete="new-password"
            disabled={!user}
            required={Boolean(user) && (copied || !sameLogin)}
            placeholder={user && sameLogin && !copied ? "unchanged" : ""}
            value={password}
            onChange={(event) => setPassword(event.target.value)}
          />
        </div>
        <TextInput
          label="Sender"
          name="mailFrom"
          placeholder="The login, or the first recipient"
          {...fromInput}
        />
        <Textarea
          label="Trusted certificate"
          name="mailCa"
          placeholder="Only for a private one, in PEM format"
          {...caInput}
        />
      </>
    ),
  };
}

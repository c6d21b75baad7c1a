// SPDX-License-Identifier: Apache-2.0
import { TextInput } from "@mantine/core";
import { useText } from "../ui/state";

const SECRET = { type: "password", autoComplete: "new-password" };

/** A repository's password, its fields, and whether it was repeated correctly. */
export function usePassword() {
  const [password, input] = useText();
  const [repeated, repeatedInput] = useText();
  const fields = (
    <div>
      <div className="pair">
        <TextInput label="Password" name="password" required {...SECRET} {...input} />
        <TextInput
          label="Repeat the password"
          error={repeated !== "" && repeated !== password && "The passwords differ."}
          required
          {...SECRET}
          {...repeatedInput}
        />
      </div>
      <div className="muted small">
        Nobody can restore a backup without it. Keep a copy away from this host.
      </div>
    </div>
  );
  return [password, fields, password === repeated] as const;
}

/** A bucket's credentials, or undefined if none were typed, and their fields. */
export function useCredentials(required: boolean) {
  const [id, idInput] = useText();
  const [secret, secretInput] = useText();
  const shared = { required, placeholder: required ? "" : "unchanged" };
  const fields = (
    <div className="pair">
      <TextInput label="Access key ID" name="credentials" {...shared} {...idInput} />
      <TextInput label="Secret key" {...shared} {...SECRET} {...secretInput} />
    </div>
  );
  return [
    id || secret ? `AWS_ACCESS_KEY_ID=${id}\nAWS_SECRET_ACCESS_KEY=${secret}` : undefined,
    fields,
  ] as const;
}

/** A location with a user name is refused, and may contain a secret. */
export const shownLocation = (location: string) =>
  location && !/\/\/[^/]*@/.test(location) ? location : "LOCATION";

export const AUTO_PRUNE = {
  label: "Prune automatically",
  name: "autoPrune",
  description:
    "Upkeep frees the space of deleted backups. This needs restic on the server, and stores the secret that opens the repository there.",
};

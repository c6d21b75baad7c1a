// SPDX-License-Identifier: Apache-2.0

import { ActionIcon } from "@mantine/core";
import { useClipboard } from "@mantine/hooks";
import { IconCheck, IconCopy } from "@tabler/icons-react";
import { Details } from "./Details";

/** Text to copy: by default, the command that does the same as an action. */
export function CommandLine({
  text,
  label = "Copy the command",
}: {
  text: string;
  label?: string;
}) {
  const clipboard = useClipboard();
  return (
    <div className="command">
      <code>
        {text.split(/(\s)/).map((word, index) => (
          // biome-ignore lint/suspicious/noArrayIndexKey: words have no other identity
          <span key={index} className={word.startsWith("-") ? "option" : undefined}>
            {word}
          </span>
        ))}
      </code>
      <ActionIcon variant="subtle" aria-label={label} onClick={() => clipboard.copy(text)}>
        {clipboard.copied ? <IconCheck size={16} /> : <IconCopy size={16} />}
      </ActionIcon>
    </div>
  );
}

/** The command that does the same as a form or a view, hidden until the user opens it. */
export function EquivalentCommand({ text }: { text: string }) {
  return (
    <Details label="Equivalent command">
      <CommandLine text={text} />
    </Details>
  );
}

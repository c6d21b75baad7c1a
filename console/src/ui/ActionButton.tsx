// SPDX-License-Identifier: Apache-2.0
import { Button, type ButtonProps, Tooltip } from "@mantine/core";
import { type ReactNode, useId } from "react";
import type { Schemas } from "../api/client";
import { useRoleBlock } from "../shell/session";
import { openDialog } from "./dialogs";

/** Something that the user can start: it opens a dialog, or runs at once. */
export type Action = {
  needs?: Schemas["Role"];
  /** Why the action is not possible now, and the fix. */
  blocked?: string | false | null | undefined;
  dialog?: ReactNode;
  onClick?: () => void;
};

type Props = ButtonProps & Action & { "aria-label"?: string };

/** A button that stays focusable while it is disabled, and then gives the reason. */
export function ActionButton({ needs = "operator", blocked, dialog, onClick, ...button }: Props) {
  const reason = useRoleBlock(needs) ?? (blocked || undefined);
  const id = useId();
  return (
    <>
      <Tooltip label={reason} disabled={!reason}>
        <Button
          variant="default"
          size="xs"
          {...button}
          data-disabled={reason ? true : undefined}
          aria-disabled={Boolean(reason)}
          aria-describedby={reason ? id : undefined}
          onClick={reason ? undefined : (onClick ?? (() => openDialog(dialog)))}
        />
      </Tooltip>
      {reason && (
        <span id={id} hidden>
          {reason}
        </span>
      )}
    </>
  );
}

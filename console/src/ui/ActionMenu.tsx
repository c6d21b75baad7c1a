// SPDX-License-Identifier: Apache-2.0
import { Button, Menu } from "@mantine/core";
import { IconChevronDown } from "@tabler/icons-react";
import { createContext, type ReactNode, use, useRef } from "react";
import { useRoleBlock } from "../shell/session";
import type { Action } from "./ActionButton";
import { openDialog } from "./dialogs";

const FocusButton = createContext(() => {});

/** Rare and dangerous actions. `label` names the menu for screen readers. */
export function ActionMenu(props: {
  label: string;
  text?: string;
  size?: "xs" | "sm";
  children: ReactNode;
}) {
  const button = useRef<HTMLButtonElement>(null);
  return (
    <Menu
      position="bottom-end"
      shadow="md"
      width={260}
      returnFocus={false}
      withInitialFocusPlaceholder={false}
    >
      <Menu.Target>
        <Button
          ref={button}
          variant="default"
          size={props.size ?? "xs"}
          aria-label={props.label}
          rightSection={<IconChevronDown size={14} />}
        >
          {props.text ?? "More"}
        </Button>
      </Menu.Target>
      <Menu.Dropdown>
        <FocusButton value={() => button.current?.focus()}>{props.children}</FocusButton>
      </Menu.Dropdown>
    </Menu>
  );
}

/** A disabled item shows the reason below its name. */
export function ActionItem(props: Action & { destructive?: boolean; children: string }) {
  const focusButton = use(FocusButton);
  const reason = useRoleBlock(props.needs ?? "operator") ?? (props.blocked || undefined);
  function start() {
    // A dialog returns the focus to the element that had it, and the item is about to disappear.
    focusButton();
    if (props.onClick) props.onClick();
    else openDialog(props.dialog);
  }
  return (
    <Menu.Item
      c={reason ? "var(--muted)" : props.destructive ? "var(--bad)" : undefined}
      opacity={1}
      disabled={Boolean(reason)}
      onClick={start}
    >
      {props.children}
      {reason && <div className="small">{reason}</div>}
    </Menu.Item>
  );
}

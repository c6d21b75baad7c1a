// SPDX-License-Identifier: Apache-2.0

import {
  ActionIcon,
  Group,
  Tooltip,
  useComputedColorScheme,
  useMantineColorScheme,
} from "@mantine/core";
import { IconHelp, IconLogout, IconMoon, IconSun } from "@tabler/icons-react";
import { useIsFetching } from "@tanstack/react-query";
import type { ReactNode } from "react";
import { Link, useLocation } from "wouter";
import { RunningOperations } from "../activity/RunningOperations";
import type { Schemas } from "../api/client";
import { useEvents } from "../api/events";
import { bridgeProblem } from "../cockpit/bridge";
import { cockpit } from "../cockpit/cockpit";
import { StartServer } from "../cockpit/Unreachable";
import { notifyError } from "../ui/notices";
import { Links, Tag } from "../ui/page";
import { Note } from "../ui/states";
import logo from "./logo.svg";
import { logOut } from "./session";

const SECTIONS: [href: string, text: string][] = [
  ["/", "Overview"],
  ["/protection", "Protection"],
  ["/backups", "Backups"],
  ["/runs", "Runs"],
  ["/cluster", "Cluster"],
  ["/activity", "Activity"],
  ["/settings", "Settings"],
];

export function Brand() {
  return (
    <Link href="/" className="brand">
      <img src={logo} alt="" width={26} height={26} />
      Varve
    </Link>
  );
}

/** Marks the page while it shows data that is known to be stale. */
function Updating() {
  const loading = useIsFetching({
    predicate: (query) => query.state.data !== undefined && query.isStale(),
  });
  return (
    loading > 0 && (
      <div className="tag updating" data-tone="info">
        Updating…
      </div>
    )
  );
}

export function Layout({
  session,
  children,
}: {
  session: Schemas["Session"];
  children: ReactNode;
}) {
  const connected = useEvents();
  const stopped = bridgeProblem.useValue() === "not-found";
  const [path] = useLocation();
  const section = SECTIONS.findLast(([href]) => path.startsWith(href))?.[0] ?? "/";
  const { setColorScheme } = useMantineColorScheme({ keepTransitions: true });
  const other = useComputedColorScheme() === "dark" ? "light" : "dark";
  return (
    <>
      <header className="top">
        {/* Cockpit has its own skip link, theme switch and login. */}
        {!cockpit && (
          <a href="#content" className="skip">
            Skip to the content
          </a>
        )}
        <div>
          <Brand />
          <Links label="Main" current={section} links={SECTIONS} />
          <Group className="account" gap="xs" wrap="nowrap">
            <Tooltip label="Manual">
              <ActionIcon
                component="a"
                href={cockpit ? "../varve-manual/index.html" : "/manual/"}
                target="_blank"
                variant="default"
                size="lg"
                aria-label="Manual"
              >
                <IconHelp size={18} />
              </ActionIcon>
            </Tooltip>
            {!cockpit && (
              <>
                <span className="muted wide-only">{session.name}</span>
                <Tag>{session.role}</Tag>
                <Tooltip label={`Use the ${other} theme`}>
                  <ActionIcon
                    variant="default"
                    size="lg"
                    aria-label={`Use the ${other} theme`}
                    onClick={() => setColorScheme(other)}
                  >
                    {other === "dark" ? <IconMoon size={18} /> : <IconSun size={18} />}
                  </ActionIcon>
                </Tooltip>
                <Tooltip label="Log out">
                  <ActionIcon
                    variant="default"
                    size="lg"
                    aria-label="Log out"
                    onClick={() => logOut().catch(notifyError)}
                  >
                    <IconLogout size={18} />
                  </ActionIcon>
                </Tooltip>
              </>
            )}
          </Group>
        </div>
      </header>
      <main id="content" tabIndex={-1}>
        {!connected && (
          <Note tone="warn" role="alert" title="Disconnected from the server">
            This page may be out of date. It reconnects by itself.
            {stopped && <StartServer />}
          </Note>
        )}
        <RunningOperations />
        {children}
      </main>
      <Updating />
    </>
  );
}

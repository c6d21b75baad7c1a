// SPDX-License-Identifier: Apache-2.0
import { Button, Stack, TextInput } from "@mantine/core";
import { useMutation } from "@tanstack/react-query";
import { useState } from "react";
import { useLocation } from "wouter";
import { CommandLine } from "../ui/CommandLine";
import { Card, PageTitle } from "../ui/page";
import { ErrorNote, Note } from "../ui/states";
import { Brand } from "./Layout";
import { logIn } from "./session";

export function Login() {
  const [token, setToken] = useState("");
  const login = useMutation({ mutationFn: () => logIn(token.trim()) });
  // The server redirects a valid login URL, so the page only sees an invalid one.
  const [path] = useLocation();
  return (
    <main className="login">
      <Brand />
      <Card>
        <form
          className="padded"
          onSubmit={(event) => {
            event.preventDefault();
            login.mutate();
          }}
        >
          <Stack>
            <PageTitle title="Log in" />
            {path === "/login" && (
              <Note tone="warn">This login URL has expired or was already used.</Note>
            )}
            <TextInput
              label="Token"
              type="password"
              autoComplete="off"
              required
              withAsterisk={false}
              value={token}
              onChange={(event) => setToken(event.target.value)}
            />
            {login.error && <ErrorNote error={login.error} />}
            <Button type="submit" loading={login.isPending}>
              Log in
            </Button>
            <div className="muted">On the server, get a one-time login URL or create a token:</div>
            <CommandLine text={"varve console\nvarve token create NAME --role operator"} />
          </Stack>
        </form>
      </Card>
    </main>
  );
}

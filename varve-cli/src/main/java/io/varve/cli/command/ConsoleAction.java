// SPDX-License-Identifier: Apache-2.0
package io.varve.cli.command;

import io.varve.api.session.ConsoleLogin;
import io.varve.api.session.OpenConsole;
import io.varve.api.session.SessionOperations;
import io.varve.server.client.ServeLink;
import io.varve.server.console.PageFiles;
import io.varve.server.remote.ApiClient;
import io.varve.server.remote.NotConnectedException;
import java.io.IOException;
import java.nio.file.Path;
import org.jspecify.annotations.Nullable;
import picocli.CommandLine.Command;
import picocli.CommandLine.Option;

/// `varve console`: prints a login URL for the web console.
@Command(
    name = "console",
    description = {
      "Opens the web console, and prints a login URL on loopback. The URL works once, within five",
      "minutes, and logs the browser in as an administrator.",
      "",
      "If 'varve serve' is running, that server shows the console and this command returns.",
      "Otherwise this command is the server until you stop it. From another machine, forward the",
      "port with ssh, or start the server with --https and log in with a token.",
    },
    footerHeading = "%nExamples:%n",
    footer = {
      "  varve console",
      "  varve console --port 8080    # for: ssh -L 8080:127.0.0.1:8080 HOST",
      "  varve demo --console         # try it on sample VMs",
    })
final class ConsoleAction extends Action {
  @Option(
      names = "--port",
      paramLabel = "PORT",
      description = "port on 127.0.0.1 (default: any free one)")
  @Nullable Integer port;

  @Override
  void run(Session session) throws IOException, InterruptedException {
    session.requireLocal();
    Path announced = ServeLink.homeSocket(session.home());
    if (announced != null) {
      try {
        printLogin(session, announced);
        return;
      } catch (NotConnectedException e) {
        // A server that has crashed leaves its address behind. One that runs refuses a second.
        session.note("varve: no server answers (" + e.getMessage() + "); starting one");
      }
    }
    PageFiles.installed().requireBuilt();
    new ServeAction()
        .serve(
            session,
            socket -> {
              printLogin(session, socket);
              session.note("The console runs until you press Ctrl-C.");
            });
  }

  private void printLogin(Session session, Path socket) throws IOException {
    try (ApiClient server = ApiClient.local(socket)) {
      ConsoleLogin login = server.send(SessionOperations.OPEN_CONSOLE, new OpenConsole(port));
      session.note("Open this URL within five minutes. It works once.");
      session.answer(login, login.url());
      session.terminal().flush();
    }
  }
}

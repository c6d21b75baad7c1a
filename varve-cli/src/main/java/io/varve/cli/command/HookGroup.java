// SPDX-License-Identifier: Apache-2.0
package io.varve.cli.command;

import io.varve.api.hook.Hook;
import io.varve.api.hook.HookEvent;
import io.varve.api.hook.HookOperations;
import io.varve.api.hook.ListHooks;
import io.varve.api.hook.NameHook;
import io.varve.api.hook.SetHook;
import io.varve.cli.UsageException;
import io.varve.cli.text.Table;
import io.varve.ops.Enums;
import java.io.IOException;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import java.util.Objects;
import java.util.stream.Stream;
import org.jspecify.annotations.Nullable;
import picocli.CommandLine.Command;
import picocli.CommandLine.Option;
import picocli.CommandLine.Parameters;

/// `varve hook`: commands and webhooks.
@Command(
    name = "hook",
    description = {
      "Sends mail, or runs commands or webhooks: nightly reports, failures, snapshots.",
      "Hooks belong to this home, or to its cluster, and are never stored in a pool.",
    },
    footerHeading = "%nExample:%n",
    footer = "  varve hook set syslog --on failure --command 'logger -t varve'",
    subcommands = {
      HookGroup.Put.class,
      HookGroup.Listing.class,
      HookGroup.Try.class,
      HookGroup.Remove.class
    })
final class HookGroup {
  @Command(
      name = "set",
      description = {
        "Creates or replaces a hook, which sends mail, runs a command or calls a webhook.",
      },
      footer = {
        "  varve hook set syslog --on failure --command 'logger -t varve'",
        "  varve hook set mail --on report --mail admin@example.org",
        "  varve hook set flush --on before-snapshot --match shop --command sync",
      })
  @OptionGroup(
      title = "Common options",
      options = {"--on", "--mail", "--command", "--url"})
  @OptionGroup(
      title = "Events",
      options = {"--match", "--required", "--timeout"},
      text =
          "report runs once a night, with the result of each VM. failure runs when upkeep"
              + " ends with a problem of 'varve status' or a scrub finds damage, and once a day"
              + " while that persists. resolved runs when such a problem has gone, and upkeep-ok"
              + " after each upkeep without one. before-snapshot and after-snapshot run around"
              + " each snapshot that a schedule, replication or backup takes. The after hook also"
              + " runs if the snapshot failed.")
  @OptionGroup(
      title = "Mail",
      options = {
        "--mail-server",
        "--mail-user",
        "--mail-password-file",
        "--mail-from",
        "--mail-ca"
      })
  @OptionGroup(
      title = "Commands and webhooks",
      text =
          "A webhook gets the event as a JSON POST. A command gets the same JSON on"
              + " standard input, and the variables VARVE_HOOK_EVENT, _HOST, _VM, _DISKS,"
              + " _SNAPSHOT, _RESULT, _SUMMARY and _TEXT.")
  static final class Put extends Action {
    @Parameters(
        index = "0",
        paramLabel = "NAME",
        description = "hooks run in the order of their names")
    String name = "";

    @Option(
        names = "--on",
        required = true,
        paramLabel = "EVENT",
        description = "report, failure, resolved, upkeep-ok, before-snapshot or after-snapshot")
    String on = "";

    @Option(names = "--command", paramLabel = "TEXT", description = "run this with /bin/sh")
    @Nullable String command;

    @Option(names = "--url", paramLabel = "URL", description = "post the event to this URL")
    @Nullable String url;

    @Option(
        names = "--mail",
        paramLabel = "ADDRESS",
        description = "send the event to this address; may be repeated")
    List<String> mail = new ArrayList<>();

    @Option(
        names = "--mail-server",
        paramLabel = "URL",
        description =
            "smtps://HOST[:PORT] for TLS, or smtp://HOST[:PORT] for STARTTLS (default:"
                + " smtp://localhost)")
    @Nullable String mailServer;

    @Option(
        names = "--mail-from",
        paramLabel = "ADDRESS",
        description = "the sender (default: the login if it is an address, or the first recipient)")
    @Nullable String mailFrom;

    @Option(
        names = "--mail-user",
        paramLabel = "LOGIN",
        description = "log in as this user, which requires TLS or STARTTLS")
    @Nullable String mailUser;

    @Option(
        names = "--mail-password-file",
        paramLabel = "FILE",
        description = "file with that user's password, which is copied to the home")
    @Nullable Path mailPasswordFile;

    @Option(
        names = "--mail-ca",
        paramLabel = "FILE",
        description = "trust only the certificates in this PEM file")
    @Nullable Path mailCa;

    @Option(
        names = "--match",
        paramLabel = "PATTERN",
        description = "only for this VM, disk or pool, such as vm:shop or 'main/db*'")
    @Nullable String match;

    @Option(
        names = "--timeout",
        paramLabel = "TIME",
        description = "stop it after this time (default: 60s)")
    @Nullable String timeout;

    @Option(
        names = "--required",
        description = "take no snapshot if this before-snapshot hook fails")
    boolean required;

    @Override
    void run(Session session) throws IOException {
      HookEvent event =
          Stream.of(HookEvent.values())
              .filter(each -> Enums.word(each).equals(on))
              .findFirst()
              .orElseThrow(() ->
                  new UsageException(
                      "'" + on + "' is not an event",
                      "write report, failure, resolved, upkeep-ok, before-snapshot or"
                          + " after-snapshot"));
      Hook hook =
          session.call(
              HookOperations.SET,
              new SetHook(
                  name,
                  event,
                  match,
                  command,
                  url,
                  timeout,
                  required,
                  mail,
                  mailServer,
                  mailFrom,
                  mailUser,
                  mailPasswordFile == null ? null : TextFile.password(mailPasswordFile),
                  mailCa == null ? null : TextFile.read(mailCa)));
      session.answer(hook, "hook %s set; try it: varve hook test %s".formatted(name, name));
    }
  }

  @Command(
      name = "list",
      aliases = "ls",
      description = "Lists the hooks.",
      footerHeading = "%nExample:%n",
      footer = "  varve hook list")
  static final class Listing extends Action {
    @Override
    void run(Session session) {
      List<Hook> hooks = session.call(HookOperations.LIST, new ListHooks());
      Table table =
          new Table(
              Table.Column.left("NAME"),
              Table.Column.left("ON"),
              Table.Column.left("MATCH"),
              Table.Column.right("TIMEOUT"),
              Table.Column.left("RUNS"));
      for (Hook hook : hooks) {
        table.row(
            hook.name(),
            Enums.word(hook.on()) + (hook.required() ? " (required)" : ""),
            Objects.requireNonNullElse(hook.match(), "*"),
            hook.timeoutSeconds() + "s",
            hook.mail() == null
                ? Objects.requireNonNullElse(hook.command(), String.valueOf(hook.url()))
                : "mail to %s through %s"
                    .formatted(String.join(", ", hook.mail().to()), hook.mail().server()));
      }
      session.answer(hooks, table, "no hooks yet: varve hook set --help");
    }
  }

  @Command(
      name = "test",
      description = "Runs a hook now, with the event 'test'.",
      footerHeading = "%nExample:%n",
      footer = "  varve hook test syslog")
  static final class Try extends Action {
    @Parameters(index = "0", paramLabel = "NAME")
    String name = "";

    @Override
    void run(Session session) {
      session.answer(
          session.call(HookOperations.TEST, new NameHook(name)), "hook " + name + " succeeded");
    }
  }

  @Command(
      name = "remove",
      aliases = "rm",
      description = "Removes a hook.",
      footerHeading = "%nExample:%n",
      footer = "  varve hook remove syslog")
  static final class Remove extends Action {
    @Parameters(index = "0", paramLabel = "NAME")
    String name = "";

    @Override
    void run(Session session) {
      session.answer(
          session.call(HookOperations.REMOVE, new NameHook(name)), "hook " + name + " removed");
    }
  }
}

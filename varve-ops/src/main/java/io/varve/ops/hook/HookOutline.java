// SPDX-License-Identifier: Apache-2.0
package io.varve.ops.hook;

import com.fasterxml.jackson.annotation.JsonInclude;
import io.varve.api.hook.Hook;
import io.varve.api.hook.MailTarget;
import io.varve.image.words.ShellWord;
import io.varve.ops.Enums;
import io.varve.ops.OperationContext;
import java.util.ArrayList;
import java.util.List;
import java.util.regex.Matcher;
import java.util.regex.Pattern;
import java.util.stream.Collectors;
import org.jspecify.annotations.Nullable;

/// A hook without the arguments of its command and without its URL, which may be secret.
///
/// @param target the program; `...` stands for what is left out
public record HookOutline(
    String name,
    String on,
    @Nullable String match,
    boolean webhook,
    String target,
    long timeoutSeconds,
    boolean required,
    @JsonInclude(JsonInclude.Include.NON_NULL) @Nullable MailTarget mail) {
  private static final Pattern PROGRAM = Pattern.compile("(?s)([\\w./-]+)(\\s.*)?");

  /// The hooks of the home.
  public static List<HookOutline> all(OperationContext context) {
    return new HookStore(context.home()).list(context::warn).stream().map(HookOutline::of).toList();
  }

  private static HookOutline of(Hook hook) {
    String command = hook.command();
    MailTarget mail = hook.mail();
    Matcher words = PROGRAM.matcher(command == null ? "" : command.strip());
    String target =
        !words.matches() ? "..." : words.group(1) + (words.group(2) == null ? "" : " ...");
    return new HookOutline(
        hook.name(),
        Enums.word(hook.on()),
        hook.match(),
        hook.url() != null,
        target,
        hook.timeoutSeconds(),
        hook.required(),
        mail == null
            ? null
            : new MailTarget(
                mail.to(),
                mail.server(),
                mail.from(),
                mail.user(),
                mail.ca() == null ? null : "..."));
  }

  /// The command that sets it again.
  public String command() {
    List<String> words = new ArrayList<>(List.of("varve", "hook", "set", name, "--on", on));
    if (match != null) {
      words.addAll(List.of("--match", match));
    }
    if (mail == null) {
      words.addAll(List.of(webhook ? "--url" : "--command", target));
    } else {
      mail.to().forEach(to -> words.addAll(List.of("--mail", to)));
      words.addAll(List.of("--mail-server", mail.server(), "--mail-from", mail.from()));
      if (mail.user() != null) {
        words.addAll(List.of("--mail-user", mail.user(), "--mail-password-file", "..."));
      }
      if (mail.ca() != null) {
        words.addAll(List.of("--mail-ca", "..."));
      }
    }
    if (timeoutSeconds != HookHandlers.DEFAULT_TIMEOUT.toSeconds()) {
      words.addAll(List.of("--timeout", timeoutSeconds + "s"));
    }
    if (required) {
      words.add("--required");
    }
    return words.stream().map(ShellWord::of).collect(Collectors.joining(" "));
  }
}

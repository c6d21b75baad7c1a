// SPDX-License-Identifier: Apache-2.0
package io.varve.server.api;

import io.varve.server.Commands;
import io.varve.server.client.JsonText;
import java.io.IOException;
import java.util.Map;
import org.jspecify.annotations.Nullable;

/// Answers of commands as those of the API.
final class CommandReplies {
  /// An exit code: the words were not understood.
  private static final int USAGE = 2;

  private CommandReplies() {}

  /// False for an error. Some commands answer by their code too, and print what they found.
  static boolean isResult(Commands.Outcome outcome) {
    return outcome.code() == 0 || outcome.err().isBlank();
  }

  static Reply of(Commands.Outcome outcome, int good) throws IOException {
    if (isResult(outcome)) {
      return new Reply(good, "application/json", outcome.out(), Map.of());
    }
    Map<String, @Nullable Object> error = JsonText.object(outcome.err());
    String code = String.valueOf(error.get("code"));
    return Reply.problem(
        status(outcome.code(), code),
        code,
        String.valueOf(error.get("message")),
        error.get("cure") instanceof String cure ? cure : "");
  }

  private static int status(int exit, String code) {
    if (code.endsWith("not-found")) {
      return 404;
    }
    return switch (code) {
      case "busy", "conflict", "in-use", "vm-runs", "held" -> 409;
      case "no-space" -> 507;
      case "internal", "out-of-memory" -> 500;
      default -> code.endsWith("-exists") ? 409 : exit == USAGE ? 400 : 422;
    };
  }

  /// What an outcome holds, as a value within another answer.
  static @Nullable Object answer(Commands.Outcome outcome) {
    String text = isResult(outcome) ? outcome.out() : outcome.err();
    try {
      return text.isBlank() ? null : JsonText.parse(text);
    } catch (IOException _) {
      return text;
    }
  }

  static String internal(Throwable e) {
    return JsonText.of(Map.of("code", "internal", "message", String.valueOf(e)));
  }
}

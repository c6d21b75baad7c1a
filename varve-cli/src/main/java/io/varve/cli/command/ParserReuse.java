// SPDX-License-Identifier: Apache-2.0
package io.varve.cli.command;

import java.lang.reflect.Field;
import java.lang.reflect.Modifier;
import java.util.stream.Stream;
import picocli.CommandLine;
import picocli.CommandLine.Mixin;
import picocli.CommandLine.Option;
import picocli.CommandLine.Parameters;
import picocli.CommandLine.Spec;

/// Finds out whether a parser can serve a second command line. picocli resets options and
/// parameters. Any other field of a command would carry a value into the next run.
final class ParserReuse {
  private ParserReuse() {}

  /// True if no command beneath `varve` itself has such a field.
  static boolean isSafe(CommandLine parser) {
    return parser.getSubcommands().values().stream()
        .allMatch(each -> isReset(each.getCommandSpec().userObject().getClass()) && isSafe(each));
  }

  private static boolean isReset(Class<?> type) {
    Class<?> above = type.getSuperclass();
    return Stream.of(type.getDeclaredFields()).allMatch(ParserReuse::isReset)
        && (above == null || isReset(above));
  }

  private static boolean isReset(Field field) {
    if (field.isAnnotationPresent(Mixin.class)) {
      return isReset(field.getType());
    }
    return Modifier.isStatic(field.getModifiers())
        || Stream.of(Option.class, Parameters.class, Spec.class)
            .anyMatch(field::isAnnotationPresent);
  }
}

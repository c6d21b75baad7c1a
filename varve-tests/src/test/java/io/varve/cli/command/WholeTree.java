// SPDX-License-Identifier: Apache-2.0
package io.varve.cli.command;

import io.varve.cli.Terminal;
import java.io.InputStream;
import java.io.OutputStream;
import java.util.Map;
import picocli.CommandLine.Model.CommandSpec;

/// Hands out the model of all commands, which only this package sees.
public final class WholeTree {
  private WholeTree() {}

  /// `varve` itself, with every command beneath it.
  public static CommandSpec root() {
    OutputStream nowhere = OutputStream.nullOutputStream();
    Terminal terminal =
        new Terminal(InputStream.nullInputStream(), nowhere, nowhere, Terminal.Tty.NONE, Map.of());
    return CommandTree.whole(new Root(terminal)).getCommandSpec();
  }

  public static boolean isListed(CommandSpec spec) {
    return Help.isListed(spec);
  }

  public static String synopsis(CommandSpec spec) {
    return Help.synopsis(spec);
  }

  public static String summary(CommandSpec spec) {
    return Help.firstSentence(spec.usageMessage().description());
  }
}

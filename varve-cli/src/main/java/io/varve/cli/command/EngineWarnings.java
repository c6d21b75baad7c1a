// SPDX-License-Identifier: Apache-2.0
package io.varve.cli.command;

import io.varve.api.Observer;
import io.varve.cli.Terminal;
import io.varve.cli.text.Words;
import io.varve.engine.ProgressListener;
import java.io.InputStream;
import java.util.HashSet;
import java.util.List;
import java.util.Set;
import java.util.function.Consumer;

/// Prints the engine's warnings on standard error, each once, and passes its progress on.
final class EngineWarnings implements ProgressListener, Observer {
  /// Bounds the memory of a server, which then repeats a warning occasionally.
  private static final int REMEMBERED = 256;

  private final Terminal terminal;
  private final ProgressListener progress;
  private final Set<String> printed = new HashSet<>();
  private volatile Consumer<Record> events = _ -> {};

  EngineWarnings(Terminal terminal, ProgressListener progress) {
    this.terminal = terminal;
    this.progress = progress;
  }

  @Override
  public InputStream input() {
    return terminal.in();
  }

  @Override
  public void progress(String phase, long doneBytes, long totalBytes) {
    progress.progress(phase, doneBytes, totalBytes);
  }

  @Override
  public synchronized void warning(String message) {
    if (printed.size() == REMEMBERED) {
      printed.clear();
    }
    if (printed.add(message)) {
      print(terminal, message);
    }
  }

  /// Sets the receiver of the events of later requests.
  void onEvent(Consumer<Record> listener) {
    events = listener;
  }

  @Override
  public void event(Record event) {
    events.accept(event);
  }

  /// Wraps the warning on a terminal; a log gets it as one line.
  static void print(Terminal terminal, String message) {
    String text = "warning: " + message;
    List<String> lines =
        terminal.tty().err() ? Words.wrap(text, terminal.columns()) : List.of(text);
    lines.forEach(terminal.err()::println);
  }
}

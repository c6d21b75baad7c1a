// SPDX-License-Identifier: Apache-2.0
package io.varve.engine.serve;

import io.varve.engine.DamagedException;
import io.varve.engine.DiskAddress;
import io.varve.engine.InvalidRequestException;
import io.varve.engine.ProblemCode;
import io.varve.engine.file.AtomicFile;
import io.varve.engine.view.Wildcards;
import io.varve.image.words.ShellWord;
import java.io.IOException;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.NoSuchFileException;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import java.util.function.Consumer;
import java.util.regex.Pattern;
import java.util.stream.Collectors;
import java.util.stream.Stream;

/// The disks, pools and patterns that a home's server exports. This is configuration: an export
/// becomes an [Attachment] only when a client connects. Thread-safe.
public final class ExportConfig {
  private final Path file;

  /// Replaced as a whole.
  private volatile List<String> words;

  private volatile Runnable onChange = () -> {};

  private ExportConfig(Path file, List<String> words) {
    this.file = file;
    this.words = words;
  }

  public static ExportConfig read(Path home) throws IOException {
    Path file = home.resolve("served");
    try {
      String text = new String(Files.readAllBytes(file), StandardCharsets.UTF_8);
      if (text.indexOf('\0') >= 0 || text.indexOf('\ufffd') >= 0) {
        throw new DamagedException(
            ProblemCode.FOREIGN_FILE,
            "the list of attached disks is damaged: " + file,
            "Delete it, then attach the disks again: rm " + ShellWord.of(file));
      }
      return new ExportConfig(file, text.lines().filter(w -> !w.isBlank()).toList());
    } catch (NoSuchFileException _) {
      return new ExportConfig(file, List.of());
    }
  }

  public List<String> words() {
    return words;
  }

  /// The disks and snapshots that are exported by name.
  ///
  /// @param malformed gets a message for each line that is not an address
  public List<DiskAddress> addresses(Consumer<String> malformed) {
    List<DiskAddress> addresses = new ArrayList<>();
    for (String word : words) {
      try {
        if (word.indexOf('/') >= 0 && !isPattern(word)) {
          addresses.add(DiskAddress.parse(word));
        }
      } catch (InvalidRequestException e) {
        malformed.accept("%s: ignored the line '%s': %s".formatted(file, word, e.reason()));
      }
    }
    return addresses;
  }

  /// Sets the action that runs after each change. It must not change the entries.
  public void onChange(Runnable action) {
    onChange = action;
  }

  /// @param word `pool/disk`, `pool/disk@snapshot`, the name of a pool, or one of these with `*`
  ///   and `?`
  public synchronized void add(String word) throws IOException {
    if (!words.contains(word)) {
      List<String> next = new ArrayList<>(words);
      next.add(word);
      store(next);
    }
  }

  /// Returns false if there is no such entry.
  public synchronized boolean remove(String word) throws IOException {
    List<String> next = new ArrayList<>(words);
    boolean removed = next.remove(word);
    if (removed) {
      store(next);
    }
    return removed;
  }

  private void store(List<String> next) throws IOException {
    AtomicFile.of(file).write(next.stream().map(word -> word + "\n").collect(Collectors.joining()));
    words = List.copyOf(next);
    onChange.run();
  }

  /// True if a disk is exported. Its snapshots then are too, read-only.
  ///
  /// @param address with its pool
  public boolean has(DiskAddress address) {
    return !wordsFor(address).isEmpty();
  }

  /// The entries that export a disk.
  public List<String> wordsFor(DiskAddress address) {
    return words.stream().filter(word -> covers(word, address)).toList();
  }

  /// True if the word contains a wildcard.
  public static boolean isPattern(String word) {
    return word.indexOf('*') >= 0 || word.indexOf('?') >= 0;
  }

  private static boolean covers(String word, DiskAddress address) {
    String disk = address.diskOnly().toString();
    if (word.indexOf('@') >= 0) {
      return glob(word, address.toString());
    }
    if (word.indexOf('/') >= 0) {
      return glob(word, disk);
    }
    // A plain name matches only a pool. A pattern also matches disks, as in all listings.
    return glob(word, String.valueOf(address.pool()))
        || isPattern(word) && glob(word, address.disk());
  }

  private static boolean glob(String pattern, String text) {
    List<String> segments =
        Stream.of(pattern.split("\\*", -1))
            .map(segment ->
                Stream.of(segment.split("\\?", -1))
                    .map(Pattern::quote)
                    .collect(Collectors.joining(".")))
            .toList();
    return Wildcards.join(segments).matcher(text).matches();
  }
}

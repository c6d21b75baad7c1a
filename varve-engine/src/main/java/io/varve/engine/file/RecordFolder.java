// SPDX-License-Identifier: Apache-2.0
package io.varve.engine.file;

import java.io.IOException;
import java.nio.charset.CharacterCodingException;
import java.nio.charset.StandardCharsets;
import java.nio.file.DirectoryStream;
import java.nio.file.Files;
import java.nio.file.NoSuchFileException;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import java.util.UUID;
import java.util.function.Consumer;
import java.util.function.Function;

/// A directory of the home with one [AtomicFile] for each record. Hidden files are not records.
/// Thread-safe, also between processes.
///
/// The caller validates the names, and encodes the records.
///
/// @param suffix of each file's name; may be empty
public record RecordFolder(Path path, String suffix) {
  /// A name for a key that may contain any character.
  public static String hashed(String key) {
    return UUID.nameUUIDFromBytes(key.getBytes(StandardCharsets.UTF_8)).toString();
  }

  public Path file(String name) {
    return path.resolve(name + suffix);
  }

  public boolean has(String name) {
    return Files.exists(file(name));
  }

  /// Sorted; empty if the directory does not exist.
  public List<String> names() throws IOException {
    List<String> names = new ArrayList<>();
    try (DirectoryStream<Path> files = Files.newDirectoryStream(path, "[!.]*" + suffix)) {
      for (Path file : files) {
        String name = file.getFileName().toString();
        names.add(name.substring(0, name.length() - suffix.length()));
      }
    } catch (NoSuchFileException _) {
      // The first record creates the directory.
    }
    names.sort(null);
    return names;
  }

  /// Decodes all records, in the order of their names.
  ///
  /// @param decoder throws [IllegalArgumentException] or [IllegalStateException] for a damaged one
  /// @param damaged receives the file of each record that is left out for that reason
  public <T> List<T> all(Function<String, T> decoder, Consumer<Path> damaged) throws IOException {
    List<T> records = new ArrayList<>();
    for (String name : names()) {
      try {
        records.add(decoder.apply(Files.readString(file(name))));
      } catch (NoSuchFileException _) {
        // Another process has just deleted it.
      } catch (IllegalArgumentException | IllegalStateException | CharacterCodingException _) {
        damaged.accept(file(name));
      }
    }
    return records;
  }

  /// Creates or replaces a record.
  public void write(String name, String text) throws IOException {
    AtomicFile.createFolder(path);
    AtomicFile.of(file(name)).write(text);
  }

  /// @throws java.nio.file.FileAlreadyExistsException if the name is taken
  public void create(String name, String text) throws IOException {
    AtomicFile.createFolder(path);
    AtomicFile.of(file(name)).create(text);
  }

  /// Returns false if there was no such record.
  public boolean delete(String name) throws IOException {
    return AtomicFile.of(file(name)).delete();
  }
}

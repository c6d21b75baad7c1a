// SPDX-License-Identifier: Apache-2.0
package io.varve.engine.internal.vm;

import io.varve.engine.file.AtomicFile;
import java.io.IOException;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.NoSuchFileException;
import java.nio.file.Path;
import org.jspecify.annotations.Nullable;

/// Where Varve's own server of this home is reached. It is no VM of the book: nobody has to make it
/// known. A note that outlives its server does no harm, as nobody listens there.
public final class OwnServer {
  /// What its addresses begin with. No name of a VM has a colon.
  private static final String SCHEME = "serve:";

  private static final String NOTE = "server";

  private final Path note;

  OwnServer(Path home) {
    this.note = home.resolve(NOTE);
  }

  /// True for the name that verbs note in the place of a VM's.
  public static boolean is(String name) {
    return name.startsWith(SCHEME);
  }

  /// Its address, or null if none was announced.
  public @Nullable String address() throws IOException {
    try {
      String text = new String(Files.readAllBytes(note), StandardCharsets.UTF_8).strip();
      return is(text) ? text : null;
    } catch (NoSuchFileException _) {
      return null;
    }
  }

  /// Its socket, or null if none was announced.
  public @Nullable Path socket() throws IOException {
    String address = address();
    return address == null ? null : Path.of(address.substring(SCHEME.length()));
  }

  /// @param address null takes the note away
  public void announce(@Nullable String address) throws IOException {
    if (address == null) {
      AtomicFile.of(note).delete();
      return;
    }
    AtomicFile.of(note).write(address + "\n");
  }
}

// SPDX-License-Identifier: Apache-2.0
package io.varve.ops.life;

import static java.nio.charset.StandardCharsets.ISO_8859_1;
import static org.assertj.core.api.Assertions.assertThat;

import io.varve.engine.DiskAddress;
import java.io.IOException;
import java.io.RandomAccessFile;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.attribute.FileTime;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.List;
import java.util.stream.Stream;

/// A byte of a stored file that a drive can flip.
record Rot(Path file, long offset) {
  private static final int SECTOR = 512;

  /// A byte in each written cell of a disk's snapshots, and in each header.
  static List<Rot> inSnapshots(Host host, DiskAddress disk) throws IOException {
    List<Rot> places = new ArrayList<>();
    for (Path file : host.varve.snapshots().list(disk).stream().map(each -> each.file()).toList()) {
      places.add(new Rot(file, 0));
      byte[] bytes = Files.readAllBytes(file);
      for (int at = 0; at + SECTOR <= bytes.length; at += SimulatedDomain.CELL) {
        if (bytes[at] != 0
            && Arrays.equals(bytes, at + 1, at + SECTOR, bytes, at, at + SECTOR - 1)) {
          places.add(new Rot(file, at + 100));
        }
      }
    }
    return places;
  }

  /// A byte in each stored definition of a domain, and in the UEFI variables beside it.
  static List<Rot> inStates(Host host, String pool, String uuid) throws IOException {
    Path states = host.folder.resolve(pool).resolve("states");
    List<Rot> places = new ArrayList<>();
    try (Stream<Path> folders = Files.isDirectory(states) ? Files.list(states) : Stream.empty()) {
      for (Path definition : folders.sorted().map(each -> each.resolve("definition")).toList()) {
        String text = Files.exists(definition) ? Files.readString(definition, ISO_8859_1) : "";
        Path variables = definition.resolveSibling("file-uefi-vars");
        if (text.contains(uuid) && Files.exists(variables)) {
          places.add(new Rot(definition, text.indexOf("</memory>") - 1));
          places.add(new Rot(variables, 0));
        }
      }
    }
    return places;
  }

  void flip() throws IOException {
    FileTime modified = Files.getLastModifiedTime(file);
    boolean frozen = !Files.getPosixFilePermissions(file).toString().contains("OWNER_WRITE");
    assertThat(file.toFile().setWritable(true)).isTrue();
    try (RandomAccessFile open = new RandomAccessFile(file.toFile(), "rw")) {
      open.seek(offset);
      int value = open.read();
      open.seek(offset);
      open.write(value ^ 1);
    }
    assertThat(file.toFile().setWritable(!frozen)).isTrue();
    Files.setLastModifiedTime(file, modified);
  }
}

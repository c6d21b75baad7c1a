// SPDX-License-Identifier: Apache-2.0
package io.varve.image.process;

import java.io.IOException;
import java.nio.file.DirectoryIteratorException;
import java.nio.file.DirectoryStream;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.Collection;
import java.util.List;
import java.util.Objects;

/// Scans `/proc` for open files. Inspecting a process needs the same user or `CAP_SYS_PTRACE`, and
/// the same PID namespace, so an empty result proves nothing.
///
/// @param complete false if a process that still runs could not be inspected
public record ProcessFiles(List<Descriptor> descriptors, boolean complete) {
  public static final long SELF = ProcessHandle.current().pid();

  private static final Path PROC = Path.of("/proc");

  /// The IDs of all visible processes, in ascending order.
  public static List<Long> processes() throws IOException {
    List<Long> processes = new ArrayList<>();
    try (DirectoryStream<Path> folders = Files.newDirectoryStream(PROC, "[0-9]*")) {
      folders.forEach(folder -> processes.add(Long.valueOf(String.valueOf(folder.getFileName()))));
    } catch (DirectoryIteratorException e) {
      throw Objects.requireNonNull(e.getCause());
    }
    return processes;
  }

  public static ProcessFiles of(long process) {
    return of(List.of(process));
  }

  public static ProcessFiles of(Collection<Long> processes) {
    List<Descriptor> descriptors = new ArrayList<>();
    boolean complete = true;
    for (long process : processes) {
      Path folder = folder(process).resolve("fd");
      try (DirectoryStream<Path> open = Files.newDirectoryStream(folder)) {
        open.forEach(path -> descriptors.add(new Descriptor(process, path)));
      } catch (IOException | DirectoryIteratorException _) {
        // A process that has ended has nothing open.
        complete &= Files.notExists(folder);
      }
    }
    return new ProcessFiles(descriptors, complete);
  }

  public static Path folder(long process) {
    return PROC.resolve(Long.toString(process));
  }
}

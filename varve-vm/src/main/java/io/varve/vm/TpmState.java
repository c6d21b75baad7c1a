// SPDX-License-Identifier: Apache-2.0
package io.varve.vm;

import io.varve.engine.vm.VmFile;
import java.io.IOException;
import java.nio.file.DirectoryStream;
import java.nio.file.Files;
import java.nio.file.NoSuchFileException;
import java.nio.file.NotDirectoryException;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.Comparator;
import java.util.List;

/// What swtpm, the program that plays the TPM of a VM, keeps of it.
public final class TpmState {
  /// Such as `tpm2-00.permall`. A lock lies beside it, and a file that is half written is `TMP…`.
  private static final String FILES = "tpm*";

  private TpmState() {}

  /// The files in a folder of swtpm; none if there is no such folder. If it cannot be read, a
  /// placeholder is returned, so that the attempt to save it reports the missing state.
  public static List<VmFile> in(Path folder) {
    List<VmFile> state = new ArrayList<>();
    try (DirectoryStream<Path> files = Files.newDirectoryStream(folder, FILES)) {
      for (Path file : files) {
        if (Files.isRegularFile(file)) {
          state.add(new VmFile("tpm-" + file.getFileName(), file));
        }
      }
    } catch (NoSuchFileException | NotDirectoryException _) {
      return List.of();
    } catch (IOException _) {
      return List.of(new VmFile("tpm", folder.resolve(FILES)));
    }
    state.sort(Comparator.comparing(VmFile::name));
    return state;
  }
}

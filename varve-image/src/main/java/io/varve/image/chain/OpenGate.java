// SPDX-License-Identifier: Apache-2.0
package io.varve.image.chain;

import io.varve.image.BackingChainException;
import io.varve.image.BackingReference;
import io.varve.image.ImageException;
import io.varve.image.ImageException.Obstacle;
import java.io.IOException;
import java.nio.file.InvalidPathException;
import java.nio.file.Path;
import java.util.List;
import java.util.Set;
import java.util.function.UnaryOperator;

/// Decides whether a file that an image names may be opened. Names inside images are untrusted
/// until a gate has admitted them: only plain file names pass, never `json:` or `nbd:` and the
/// like.
@FunctionalInterface
public interface OpenGate {
  /// The file to open for `base`, which the layer at `layer` names.
  ///
  /// @throws BackingChainException if it is refused, with the reason
  Path admit(Path layer, BackingReference base) throws IOException;

  /// The file to open as the external data file `name` of the layer at `layer`. The default refuses
  /// all data files.
  ///
  /// @throws BackingChainException if it is refused, with the reason
  default Path admitDataFile(Path layer, String name) throws IOException {
    throw ImageException.because(
        Obstacle.REFERENCE_REFUSED,
        new BackingChainException(
            layer + ": it names the data file '" + name + "', but none may be opened here"));
  }

  /// The file to open as the extent `name` of the VMDK at `layer`. By default, the rules for
  /// backing files apply.
  ///
  /// @throws BackingChainException if it is refused, with the reason
  default Path admitExtent(Path layer, String name) throws IOException {
    return admit(layer, new BackingReference(name, null));
  }

  /// Admits any file on this host. Use it only for trusted images. Relative names are resolved
  /// against the layer's directory.
  static OpenGate anyPlainFile() {
    OpenGate bases = OpenGate::resolve;
    return bases.withDataFiles(layer -> layer.resolveSibling("."));
  }

  /// Also admits data files anywhere on this host, resolving relative names against `folder`. QEMU
  /// uses its working directory for those, unlike for backing files.
  default OpenGate withDataFilesFrom(Path folder) {
    return withDataFiles(_ -> folder);
  }

  /// Treats data file names literally, without interpreting protocol prefixes.
  private OpenGate withDataFiles(UnaryOperator<Path> folderOfLayer) {
    OpenGate bases = this;
    return new OpenGate() {
      @Override
      public Path admit(Path layer, BackingReference base) throws IOException {
        return bases.admit(layer, base);
      }

      @Override
      public Path admitDataFile(Path layer, String name) throws IOException {
        try {
          return folderOfLayer.apply(layer).resolve(name).normalize();
        } catch (InvalidPathException e) {
          throw new BackingChainException(
              layer + ": the data file name is not a path: " + e.getReason(), e);
        }
      }
    };
  }

  /// Refuses all backing files, so the image must be self-contained.
  static OpenGate closed() {
    return (layer, base) -> {
      throw ImageException.because(
          Obstacle.REFERENCE_REFUSED,
          new BackingChainException(
              layer
                  + ": it names the backing file '"
                  + base.name()
                  + "', but none may be opened here"));
    };
  }

  /// Like [#extentsBeside], and also admits the parents of VMDK, VHD and VHDX images (ESXi and
  /// Hyper-V snapshots) from the same directory. A parent's original directory is ignored; it is
  /// verified by its content ID instead.
  static OpenGate parentsBeside() {
    return beside(Set.of("vmdk", "vpc", "vhdx"));
  }

  /// @param parents formats of the backing files that are admitted
  private static OpenGate beside(Set<String> parents) {
    return new OpenGate() {
      @Override
      public Path admit(Path layer, BackingReference base) throws IOException {
        return parents.contains(String.valueOf(base.format()))
            ? admitExtent(layer, base.name().substring(base.name().lastIndexOf('/') + 1))
            : closed().admit(layer, base);
      }

      @Override
      public Path admitExtent(Path layer, String name) throws IOException {
        if (name.indexOf('/') >= 0 || name.indexOf(':') >= 0) {
          throw new BackingChainException(
              "%s: the extent '%s' is named with a path, and only files beside the image may be"
                      .formatted(layer, name)
                  + " opened; put it there and name it alone");
        }
        Path folder = layer.toAbsolutePath().getParent();
        return confinedTo(List.of(folder)).admit(layer, new BackingReference(name, null));
      }
    };
  }

  /// Admits only files within these directories, after resolving symbolic links.
  static OpenGate confinedTo(List<Path> roots) {
    List<Path> allowed = List.copyOf(roots);
    return (layer, base) -> {
      Path target = resolve(layer, base);
      Path real;
      try {
        real = target.toRealPath();
      } catch (IOException _) {
        throw missing(layer, base, target);
      }
      for (Path root : allowed) {
        if (real.startsWith(root.toRealPath())) {
          return target;
        }
      }
      throw new BackingChainException(
          "%s: the backing file '%s' is outside %s, the only location that images may refer to"
              .formatted(layer, base.name(), allowed));
    };
  }

  /// Resolves a relative name against the layer's directory.
  private static Path resolve(Path layer, BackingReference base) throws BackingChainException {
    String name = base.name();
    int colon = name.indexOf(':');
    int slash = name.indexOf('/');
    if (colon > 0 && (slash < 0 || colon < slash)) {
      throw new BackingChainException(
          "%s: the backing file '%s' is not a plain file name (it has a protocol prefix), which is"
                  .formatted(layer, name)
              + " refused; name the file by its path, './"
              + name
              + "' if the colon belongs to it");
    }
    try {
      return layer.resolveSibling(name).normalize();
    } catch (InvalidPathException e) {
      throw new BackingChainException(
          layer + ": the backing file name is not a path: " + e.getReason(), e);
    }
  }

  private static BackingChainException missing(Path layer, BackingReference base, Path target) {
    return ImageException.because(
        Obstacle.MISSING_BACKING_FILE,
        new BackingChainException(
            ("%s: the backing file '%s' is missing, looked at %s; restore it, or name the"
                        + " right one with")
                    .formatted(layer, base.name(), target)
                + " a rebase"));
  }
}

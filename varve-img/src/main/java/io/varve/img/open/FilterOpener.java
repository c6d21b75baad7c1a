// SPDX-License-Identifier: Apache-2.0
package io.varve.img.open;

import io.varve.image.storage.Storage;
import io.varve.image.storage.internal.ForwardingStorage;
import io.varve.img.ImgException;
import io.varve.img.args.OptionTree;
import io.varve.img.create.OptionValues;
import io.varve.img.filter.BeforeWriteStorage;
import io.varve.img.filter.LoggingStorage;
import io.varve.img.filter.OldStateStorage;
import io.varve.img.filter.QuorumStorage;
import io.varve.img.filter.ThrottleGroup;
import io.varve.img.filter.ThrottledStorage;
import io.varve.img.filter.VerifyingStorage;
import io.varve.img.open.FileNode.Child;
import java.io.IOException;
import java.util.ArrayList;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import org.jspecify.annotations.Nullable;

/// Opens what stands before other nodes: `throttle`, `preallocate`, `blkverify`, `blklogwrites`,
/// `quorum`, `compress`, `copy-before-write`, `snapshot-access`.
final class FilterOpener {
  private static final String VERIFY = "blkverify:";

  private final Objects objects;
  private final FileOpener files;

  /// The name of what the node stands before, where it was given beside the options.
  private final @Nullable String fileName;

  /// @param fileName as the user gave it, null where the options have it
  FilterOpener(Objects objects, FileOpener files, @Nullable String fileName) {
    this.objects = objects;
    this.files = files;
    this.fileName = fileName;
  }

  /// The driver that a file name means by itself; null where it is another.
  static @Nullable String driverOf(String fileName) {
    return fileName.startsWith(VERIFY) ? "blkverify" : null;
  }

  static boolean knows(String driver) {
    return switch (driver) {
      case "throttle", "preallocate", "blkverify", "blklogwrites", "quorum" -> true;
      case "compress", "copy-before-write", "snapshot-access" -> true;
      default -> false;
    };
  }

  /// True for what changes requests on their way to one other node, and nothing else: a caller that
  /// asks for more than data is answered by that node.
  static boolean looksThrough(String driver) {
    return switch (driver) {
      case "throttle", "preallocate", "compress", "blkdebug" -> true;
      default -> false;
    };
  }

  FileNode open(String driver, OptionTree options) throws ImgException {
    GenericOptions.take(options);
    return switch (driver) {
      case "throttle" -> throttle(options);
      case "preallocate" -> preallocate(options);
      case "blkverify" -> verify(options);
      case "blklogwrites" -> log(options);
      case "compress" -> compress(options);
      case "copy-before-write" -> copyBefore(options);
      case "snapshot-access" -> oldState(options);
      default -> quorum(options);
    };
  }

  private FileNode throttle(OptionTree options) throws ImgException {
    FileNode inner = child(options, "file");
    try {
      String name = options.take("throttle-group");
      if (name == null) {
        throw new ImgException("Please specify a throttle group");
      }
      ThrottleGroup group = objects.throttleGroup(name);
      if (group == null) {
        throw new ImgException("Throttle group '" + name + "' does not exist");
      }
      requireNothingLeft("throttle", options);
      Storage storage = new ThrottledStorage(inner.storage(), group);
      NodeName shown = NodeName.ofFilter("throttle", inner.name(), Map.of("throttle-group", name));
      return FileNode.before("throttle", inner, "file", storage, shown);
    } catch (ImgException e) {
      throw closed(e, inner);
    }
  }

  /// Space set aside ahead of writes changes nothing of what is read: it is left to the file
  /// system.
  private FileNode preallocate(OptionTree options) throws ImgException {
    FileNode inner = child(options, "file");
    try {
      Map<String, Object> telling = new LinkedHashMap<>(options.entries());
      String align = options.take("prealloc-align");
      if (align != null && OptionValues.size("prealloc-align", align) % 512 != 0) {
        throw new ImgException(
            "prealloc-align parameter of preallocate filter is not aligned to 512");
      }
      String size = options.take("prealloc-size");
      if (size != null) {
        OptionValues.size("prealloc-size", size);
      }
      requireNothingLeft("preallocate", options);
      NodeName shown = NodeName.ofFilter("preallocate", inner.name(), telling);
      Storage storage =
          new ForwardingStorage(inner.storage()) {
            @Override
            public void discard(long position, long length) throws IOException {
              inner().discard(position, length);
            }
          };
      return FileNode.before("preallocate", inner, "file", storage, shown);
    } catch (ImgException e) {
      throw closed(e, inner);
    }
  }

  private FileNode verify(OptionTree options) throws ImgException {
    FileNode raw;
    FileNode test;
    if (fileName == null) {
      raw = child(options, "raw");
      test = childOrClose(options, "test", raw);
    } else {
      int colon = fileName.indexOf(':', VERIFY.length());
      if (colon < 0) {
        throw new ImgException("blkverify requires raw copy and original image path");
      }
      raw = files.open(fileName.substring(VERIFY.length(), colon), new OptionTree());
      try {
        test = files.openProbed(fileName.substring(colon + 1));
      } catch (ImgException e) {
        throw closed(e, raw);
      }
    }
    try {
      requireNothingLeft("blkverify", options);
    } catch (ImgException e) {
      throw closed(e, raw, test);
    }
    Storage storage = new VerifyingStorage(test.storage(), raw.storage());
    List<Child> below = List.of(new Child("raw", raw), new Child("test", test));
    NodeName shown = NodeName.ofVerify(raw.name(), test.name());
    return new FileNode("blkverify", test.fileName(), null, storage, shown, below, null);
  }

  private FileNode compress(OptionTree options) throws ImgException {
    FileNode inner = child(options, "file");
    try {
      requireNothingLeft("compress", options);
      if (!(inner.storage() instanceof ImageStorage image) || !image.packs()) {
        throw new ImgException(
            "Compression is not supported for underlying format: " + inner.driver());
      }
      Storage storage = new CompressingStorage(image);
      NodeName shown = NodeName.ofFilter("compress", inner.name(), Map.of());
      return FileNode.before("compress", inner, "file", storage, shown);
    } catch (ImgException e) {
      throw closed(e, inner);
    }
  }

  private FileNode copyBefore(OptionTree options) throws ImgException {
    String driver = "copy-before-write";
    CopyBeforeOptions wanted = CopyBeforeOptions.take(options);
    FileNode inner = child(options, "file");
    FileNode target = childOrClose(options, "target", inner);
    if (inner.storage().readOnly()) {
      throw closed(new ImgException("Block node is read-only"), inner, target);
    }
    int unit = wanted.unit(target.storage());
    Storage storage =
        new BeforeWriteStorage(inner.storage(), target.storage(), unit, wanted.goesOn());
    List<Child> below = List.of(new Child("file", inner), new Child("target", target));
    NodeName shown = NodeName.ofFilter(driver, inner.name(), Map.of("target", target.name()));
    return new FileNode(driver, inner.fileName(), null, storage, shown, below, null);
  }

  private FileNode oldState(OptionTree options) throws ImgException {
    FileNode inner = child(options, "file");
    try {
      requireNothingLeft("snapshot-access", options);
    } catch (ImgException e) {
      throw closed(e, inner);
    }
    NodeName shown = NodeName.ofOldState(inner.name());
    Storage storage = new OldStateStorage(inner.storage());
    return FileNode.before("snapshot-access", inner, "file", storage, shown);
  }

  private FileNode log(OptionTree options) throws ImgException {
    FileNode inner = child(options, "file");
    FileNode log = childOrClose(options, "log", inner);
    try {
      Map<String, Object> telling = new LinkedHashMap<>(options.entries());
      telling.put("log", log.name());
      Storage storage = log(inner.storage(), log.storage(), options);
      requireNothingLeft("blklogwrites", options);
      NodeName shown = NodeName.ofFilter("blklogwrites", inner.name(), telling);
      List<Child> below = List.of(new Child("file", inner), new Child("log", log));
      return new FileNode("blklogwrites", inner.fileName(), null, storage, shown, below, null);
    } catch (ImgException e) {
      throw closed(e, inner, log);
    }
  }

  private static Storage log(Storage inner, Storage log, OptionTree options) throws ImgException {
    boolean append = options.takeSwitch("log-append", false);
    String sector = options.take("log-sector-size");
    if (append && sector != null) {
      throw new ImgException("log-append and log-sector-size are mutually exclusive");
    }
    String every = options.take("log-super-update-interval");
    long interval =
        every == null
            ? LoggingStorage.DEFAULT_INTERVAL
            : OptionValues.number("log-super-update-interval", every);
    if (interval == 0) {
      throw new ImgException("Invalid log superblock update interval 0");
    }
    try {
      return append
          ? LoggingStorage.append(inner, log, interval)
          : LoggingStorage.begin(
              inner,
              log,
              sector == null ? 512 : OptionValues.size("log-sector-size", sector),
              interval);
    } catch (IOException e) {
      throw new ImgException(Failures.reason(e));
    }
  }

  private FileNode quorum(OptionTree options) throws ImgException {
    List<Child> copies = new ArrayList<>();
    try {
      for (int i = 0; ; i++) {
        OptionTree branch = options.takeBranch("children." + i);
        if (branch.isEmpty()) {
          break;
        }
        copies.add(new Child("children." + i, files.open(null, branch)));
      }
      return quorum(copies, options);
    } catch (ImgException e) {
      throw closed(e, copies.stream().map(Child::node).toArray(FileNode[]::new));
    }
  }

  private static FileNode quorum(List<Child> copies, OptionTree options) throws ImgException {
    if (copies.isEmpty()) {
      throw new ImgException("Number of provided children must be 1 or more");
    }
    Map<String, Object> telling = new LinkedHashMap<>(options.entries());
    String given = options.take("vote-threshold");
    long threshold = given == null ? 0 : OptionValues.number("vote-threshold", given);
    if (threshold < 1) {
      throw new ImgException("Parameter 'vote-threshold' expects a value >= 1");
    }
    if (threshold > copies.size()) {
      throw new ImgException("threshold may not exceed children count");
    }
    String pattern = options.take("read-pattern");
    if (pattern != null && !pattern.equals("fifo") && !pattern.equals("quorum")) {
      throw new ImgException("Please set read-pattern as fifo or quorum");
    }
    boolean verify = options.takeSwitch("blkverify", false);
    if (verify && (copies.size() != 2 || threshold != 2)) {
      throw new ImgException(
          "blkverify=on can only be set if there are exactly two files and vote-threshold is 2");
    }
    if (options.takeSwitch("rewrite-corrupted", false)) {
      throw new ImgException("rewrite-corrupted=on is not supported by Varve: copy the image anew");
    }
    requireNothingLeft("quorum", options);
    List<Storage> storages = new ArrayList<>();
    List<NodeName> names = new ArrayList<>();
    for (Child copy : copies) {
      storages.add(copy.node().storage());
      names.add(copy.node().name());
    }
    Storage storage = new QuorumStorage(storages, (int) threshold, "fifo".equals(pattern), verify);
    NodeName shown = NodeName.ofQuorum(names, telling);
    String fileName = copies.getFirst().node().fileName();
    return new FileNode("quorum", fileName, null, storage, shown, copies, null);
  }

  private FileNode child(OptionTree options, String role) throws ImgException {
    OptionTree branch = options.takeBranch(role);
    String reference = options.take(role);
    if (reference != null) {
      throw new ImgException(
          "Cannot find device='" + reference + "' nor node-name='" + reference + "'");
    }
    String name = role.equals("file") ? fileName : null;
    if (branch.isEmpty() && name == null) {
      throw new ImgException("A block device must be specified for \"" + role + "\"");
    }
    return files.open(name, branch);
  }

  private FileNode childOrClose(OptionTree options, String role, FileNode open)
      throws ImgException {
    try {
      return child(options, role);
    } catch (ImgException e) {
      throw closed(e, open);
    }
  }

  private static ImgException closed(ImgException e, FileNode... open) {
    for (FileNode node : open) {
      try {
        node.storage().close();
      } catch (IOException _) {
        // The failure that made us close is the one to tell about.
      }
    }
    return e;
  }

  private static void requireNothingLeft(String driver, OptionTree options) throws ImgException {
    String left = options.firstKey();
    if (left != null) {
      throw new ImgException(
          "Block format '" + driver + "' does not support the option '" + left + "'");
    }
  }
}

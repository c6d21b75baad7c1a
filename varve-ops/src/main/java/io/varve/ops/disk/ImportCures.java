// SPDX-License-Identifier: Apache-2.0
package io.varve.ops.disk;

import io.varve.image.foreign.FileContent;
import io.varve.image.foreign.Ovf;
import io.varve.image.storage.Storage;
import io.varve.image.words.ShellWord;
import java.io.IOException;
import java.io.InputStream;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.InvalidPathException;
import java.nio.file.Path;
import java.util.List;
import java.util.Objects;
import java.util.regex.MatchResult;
import java.util.regex.Matcher;
import java.util.regex.Pattern;
import java.util.stream.Collectors;
import java.util.stream.Stream;
import org.jspecify.annotations.Nullable;

/// How a file that is no image for Varve becomes one, or where the image is instead.
final class ImportCures {
  private static final Pattern DISK_OF_VMX =
      Pattern.compile("(?md)^[^#\\n]*fileName\\s*=\\s*\"([^\"]+\\.vmdk)\"");
  private static final Pattern DISK_OF_VBOX =
      Pattern.compile("<HardDisk [^<>]*location=\"([^\"]+)\"");
  private static final int LONGEST_TEXT = 1 << 20;
  private static final Pattern PAGE =
      Pattern.compile("(?is)<(!doctype|html|head|body|(\\?xml[^>]*>\\s*<)?error)\\b");
  private static final int SECTOR = 512;
  private static final int LONGEST_PATH = 4096;
  private static final Pattern ARCHIVE = Pattern.compile("(?i).*\\.(tar\\.\\w+|t[gx]z|tbz2?)");

  /// The data of a VMDK beside its descriptor: of VMware Workstation in pieces of 2 GB, of ESXi
  /// with and without a snapshot.
  private static final Pattern PART =
      Pattern.compile("(?i)(.+)-(flat|delta|sesparse|ctk|[sf]\\d{3})\\.vmdk");

  private ImportCures() {}

  static String of(FileContent content, Path file, Storage storage) throws IOException {
    String word = ShellWord.of(file);
    return switch (content) {
      case GZIP -> unpack("gzip -dc", file);
      case XZ -> unpack("xz -dc", file);
      case ZSTD -> unpack("zstd -dc", file);
      case BZIP2 -> unpack("bzip2 -dc", file);
      case LZ4 -> unpack("lz4 -dc", file);
      case ZIP -> "unpack it, and import the image inside: unzip " + word;
      case SEVEN_ZIP, RAR -> "unpack it, and import the image inside: 7z x " + word;
      case TAR -> "unpack it, and import the image inside: tar -xf " + word;
      case DMG -> convert("dmg", file);
      case LUKS ->
          "add `format` raw if its guest encrypted it, which keeps it as it is. If QEMU did,"
              + " decrypt it, and import that: printf %s PASSPHRASE >key && qemu-img convert"
              + " --object secret,id=s,file=key --image-opts "
              + ShellWord.of(
                  "driver=luks,key-secret=s,file.filename=" + file.toString().replace(",", ",,"))
              + " -O qcow2 "
              + ShellWord.of(beside(file, ".qcow2"));
      case WIM -> "it contains files, not a disk: create an empty disk and install Windows from it";
      case VMA ->
          "extract it on a Proxmox host, and import the disks: vma extract " + word + " DIR";
      case EWF ->
          "convert it to a raw image, and import that: ewfexport -u -f raw -t %s %s"
              .formatted(ShellWord.of(beside(file, ".export")), word);
      case OVF ->
          named(
              file,
              Ovf.ofDescription(storage).stream()
                  .map(Ovf.Disk::file)
                  .filter(Objects::nonNull)
                  .filter(ImportCures::isFileName)
                  .map(name -> Files.exists(file.resolveSibling(name)) ? name : Ovf.decoded(name)));
      case VMX -> named(file, disksIn(storage, DISK_OF_VMX));
      case VBOX -> named(file, disksIn(storage, DISK_OF_VBOX));
      default -> "add `format` raw if it is a raw disk image";
    };
  }

  /// A name that no file has yet.
  private static Path beside(Path file, String ending) {
    Path free = file.resolveSibling(file.getFileName() + ending);
    for (int i = 2; Files.exists(free); i++) {
      free = file.resolveSibling(file.getFileName() + "-" + i + ending);
    }
    return free;
  }

  private static String unpack(String command, Path file) {
    String name = String.valueOf(file.getFileName());
    if (ARCHIVE.matcher(name).matches()) {
      return "unpack it, and import the image inside: tar -xf " + ShellWord.of(file);
    }
    Path plain = file.resolveSibling(name.replaceFirst("\\.(gz|xz|zst|bz2|lz4)$", ""));
    Path free = Files.exists(plain) ? beside(file, ".unpacked") : plain;
    return "decompress it, and import the result: %s %s >%s"
        .formatted(command, ShellWord.of(file), ShellWord.of(free));
  }

  private static String convert(String format, Path file) {
    return "convert it with QEMU's own qemu-img, and import that: qemu-img convert -f %s -O qcow2 %s %s"
        .formatted(format, ShellWord.of(file), ShellWord.of(beside(file, ".qcow2")));
  }

  private static Stream<String> disksIn(Storage storage, Pattern disk) throws IOException {
    String text = FileContent.textOf(storage);
    List<String> names =
        disk.matcher(text).results().map((MatchResult found) -> found.group(1)).toList();
    return names.stream();
  }

  private static String named(Path file, Stream<? extends @Nullable String> disks) {
    String names =
        disks
            .filter(Objects::nonNull)
            .filter(ImportCures::isFileName)
            .map(disk -> ShellWord.of(file.resolveSibling(String.valueOf(disk))))
            .collect(Collectors.joining(", "));
    return names.isEmpty()
        ? "import the disk images of the VM; this file does not list them"
        : "import its disks: " + names;
  }

  /// A file called after VMDK that is none is the data beside a descriptor, most of the time.
  static String ofUnmarked(Path file) throws IOException {
    Path descriptor = descriptorOf(file);
    return descriptor != null
        ? "Import its descriptor: " + ShellWord.of(descriptor)
        : "Add `format` raw if it is a raw disk image";
  }

  /// For text that has come in the place of an image; null for all else. A disk has whole sectors,
  /// and may begin with text. A page of the web may have as many bytes.
  static @Nullable String ofText(Path file) throws IOException {
    byte[] start;
    try (InputStream in = Files.newInputStream(file)) {
      start = in.readNBytes(1 << 12);
    }
    for (byte each : start) {
      if (each >= 0 && each < ' ' && "\t\n\r\f".indexOf(each) < 0) {
        return null;
      }
    }
    String text = new String(start, StandardCharsets.UTF_8).replaceFirst("^\ufeff?\\s*", "");
    if (PAGE.matcher(text).lookingAt()) {
      return "download it again: the server sent a web page or an error instead of the image";
    }
    if (text.startsWith("version https://git-lfs")) {
      return "fetch the image that this pointer file refers to: git lfs pull";
    }
    return Files.size(file) % SECTOR == 0
        ? null
        : "copy the image again from its source, or add `format` raw to import the file as it is";
  }

  /// The file that names this one as a part of its disk; null if none does.
  static @Nullable Path descriptorOf(Path file) throws IOException {
    String name = String.valueOf(file.getFileName());
    Matcher part = PART.matcher(name);
    Path descriptor = part.matches() ? file.resolveSibling(part.group(1) + ".vmdk") : file;
    if (descriptor.equals(file) || !Files.isRegularFile(descriptor)) {
      return null;
    }
    try (InputStream in = Files.newInputStream(descriptor)) {
      String text = new String(in.readNBytes(LONGEST_TEXT), StandardCharsets.UTF_8);
      return text.contains("\"" + name + "\"") ? descriptor : null;
    }
  }

  private static boolean isFileName(String name) {
    try {
      return name.length() <= LONGEST_PATH && Path.of(name).getNameCount() > 0;
    } catch (InvalidPathException _) {
      return false;
    }
  }
}

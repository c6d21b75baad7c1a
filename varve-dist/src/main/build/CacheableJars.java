// SPDX-License-Identifier: Apache-2.0

import java.io.ByteArrayInputStream;
import java.io.IOException;
import java.io.OutputStream;
import java.lang.classfile.ClassFile;
import java.lang.classfile.ClassFileVersion;
import java.lang.classfile.ClassHierarchyResolver;
import java.lang.classfile.ClassModel;
import java.lang.classfile.ClassTransform;
import java.net.URL;
import java.net.URLClassLoader;
import java.nio.charset.StandardCharsets;
import java.nio.file.DirectoryStream;
import java.nio.file.FileSystem;
import java.nio.file.FileSystems;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.StandardCopyOption;
import java.nio.file.attribute.FileTime;
import java.util.Collections;
import java.util.jar.JarFile;
import java.util.jar.Manifest;
import java.util.zip.ZipEntry;
import java.util.zip.ZipFile;
import java.util.zip.ZipOutputStream;

/// Rewrites jars that the JVM would otherwise exclude from its start-up cache, and verify at each
/// start. The first has class files older than version 50, and the others are signed.
final class CacheableJars {
  private static final int CACHED_FROM = 50;
  private static final int VERSION = 52;
  private static final String NOTICE = "META-INF/CHANGED";

  private CacheableJars() {}

  public static void main(String[] arguments) throws IOException {
    upgradeClasses(Path.of(arguments[0]));
    for (int i = 1; i < arguments.length; i++) {
      removeSignature(Path.of(arguments[i]));
    }
  }

  /// Only a JCE provider needs its signature, and Varve registers none.
  private static void removeSignature(Path jar) throws IOException {
    try (FileSystem zip = FileSystems.newFileSystem(jar);
        DirectoryStream<Path> signatures =
            Files.newDirectoryStream(zip.getPath("META-INF"), "*.{SF,DSA,RSA,EC}")) {
      for (Path signature : signatures) {
        Files.delete(signature);
      }
      Path file = zip.getPath(JarFile.MANIFEST_NAME);
      FileTime modified = Files.getLastModifiedTime(file);
      Manifest manifest = new Manifest(new ByteArrayInputStream(Files.readAllBytes(file)));
      // These are the digests of the classes.
      manifest.getEntries().clear();
      try (OutputStream out = Files.newOutputStream(file)) {
        manifest.write(out);
      }
      Files.setLastModifiedTime(file, modified);
    }
  }

  private static void upgradeClasses(Path jar) throws IOException {
    Path made = jar.resolveSibling(jar.getFileName() + ".new");
    try (ZipFile from = new ZipFile(jar.toFile());
        URLClassLoader classes = new URLClassLoader(new URL[] {jar.toUri().toURL()});
        ZipOutputStream to = new ZipOutputStream(Files.newOutputStream(made))) {
      if (from.getEntry(NOTICE) != null) {
        Files.delete(made);
        return;
      }
      ClassFile format =
          ClassFile.of(
              ClassFile.StackMapsOption.GENERATE_STACK_MAPS,
              ClassFile.ClassHierarchyResolverOption.of(
                  ClassHierarchyResolver.ofResourceParsing(classes)));
      for (ZipEntry entry : Collections.list(from.entries())) {
        byte[] bytes = from.getInputStream(entry).readAllBytes();
        put(to, entry, entry.getName().endsWith(".class") ? newer(format, bytes) : bytes);
      }
      ZipEntry notice = new ZipEntry(NOTICE);
      notice.setTime(from.entries().nextElement().getTime());
      String text =
          "Class files have version " + VERSION + " and stack maps; all else is unchanged.\n";
      put(to, notice, text.getBytes(StandardCharsets.UTF_8));
    }
    Files.move(made, jar, StandardCopyOption.ATOMIC_MOVE);
  }

  private static void put(ZipOutputStream to, ZipEntry from, byte[] bytes) throws IOException {
    ZipEntry entry = new ZipEntry(from.getName());
    entry.setTime(from.getTime());
    to.putNextEntry(entry);
    to.write(bytes);
    to.closeEntry();
  }

  private static byte[] newer(ClassFile format, byte[] bytes) {
    ClassModel model = format.parse(bytes);
    if (model.majorVersion() >= CACHED_FROM) {
      return bytes;
    }
    // Taking the code apart and together is what makes the stack maps.
    ClassTransform code =
        ClassTransform.transformingMethodBodies((builder, element) -> builder.with(element));
    return format.transformClass(
        model,
        code.andThen((builder, element) -> {
          if (element instanceof ClassFileVersion) {
            builder.withVersion(VERSION, 0);
          } else {
            builder.with(element);
          }
        }));
  }
}

// SPDX-License-Identifier: Apache-2.0
package io.varve.tests.promise;

import static java.util.stream.Collectors.toSet;
import static org.assertj.core.api.Assertions.assertThat;

import com.tngtech.archunit.core.domain.JavaClass;
import com.tngtech.archunit.core.domain.JavaClasses;
import com.tngtech.archunit.core.domain.JavaMember;
import com.tngtech.archunit.core.domain.JavaModifier;
import io.varve.tests.Checkout;
import io.varve.tests.ProductClasses;
import java.io.IOException;
import java.nio.file.Files;
import java.util.HashSet;
import java.util.Set;
import java.util.regex.Pattern;
import java.util.stream.Stream;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;

/// The modules export only the types that the manual shows, those that their signatures need, and
/// exceptions.
@Tag("structure")
class ExportedTypesTest {
  private static final Pattern IMPORT = Pattern.compile("import (io\\.varve\\.[\\w.]+);");

  /// Only Varve's own modules use these. In another package, they would need public access to the
  /// locks, descriptors and metadata of `Chain`, `FileStorage` and `Qcow2Layer`.
  private static final Set<String> SHARE_PRIVATE_STATE =
      Set.of(
          "FileCopy",
          "ImageUse",
          "LayersBelow",
          "OtherReaders",
          "Qcow2Amend",
          "Qcow2Description",
          "Qcow2Intake",
          "Qcow2KeySlots",
          "Qcow2Space",
          "RefcountWidthChange");

  private final JavaClasses product = ProductClasses.all();
  private final Set<String> exported = Exports.types().collect(toSet());
  private final Set<JavaClass> needed = new HashSet<>();

  @Test
  void onlyTheDocumentedTypesAreExported() throws IOException {
    String programs =
        Files.readString(Checkout.root().resolve("docs/java.md"))
            + Files.readString(Released.file("java.md"));
    IMPORT.matcher(programs).results().forEach(found -> add(product.get(found.group(1))));

    assertThat(exported.stream().map(product::get))
        .filteredOn(type -> isVisible(type.getModifiers()) && !needed.contains(type))
        .filteredOn(type -> !type.isAssignableTo(Exception.class))
        .extracting(JavaClass::getSimpleName)
        .as("exported but not documented; move it to a package with 'exports PACKAGE to MODULE'")
        .containsExactlyInAnyOrderElementsOf(SHARE_PRIVATE_STATE);
  }

  private void add(JavaClass type) {
    if (!exported.contains(type.getName().replaceFirst("\\$.*", "")) || !needed.add(type)) {
      return;
    }
    Stream.of(
            type.getAllRawInterfaces().stream(),
            type.getRawSuperclass().stream(),
            type.getEnclosingClass().stream(),
            Stream.of(type.reflect().getClasses()).filter(product::contain).map(product::get),
            type.getMembers().stream()
                .filter(member -> isVisible(member.getModifiers()))
                .map(JavaMember::getAllInvolvedRawTypes)
                .flatMap(Set::stream))
        .flatMap(types -> types)
        .forEach(this::add);
  }

  private static boolean isVisible(Set<JavaModifier> modifiers) {
    return modifiers.contains(JavaModifier.PUBLIC) || modifiers.contains(JavaModifier.PROTECTED);
  }
}

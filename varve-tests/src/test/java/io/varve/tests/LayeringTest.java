// SPDX-License-Identifier: Apache-2.0
package io.varve.tests;

import static com.tngtech.archunit.base.DescribedPredicate.describe;
import static com.tngtech.archunit.core.domain.JavaClass.Predicates.resideInAnyPackage;
import static com.tngtech.archunit.lang.syntax.ArchRuleDefinition.classes;
import static com.tngtech.archunit.lang.syntax.ArchRuleDefinition.noClasses;
import static org.assertj.core.api.Assertions.assertThat;

import com.tngtech.archunit.base.DescribedPredicate;
import com.tngtech.archunit.core.domain.JavaAccess;
import com.tngtech.archunit.core.domain.JavaCall;
import com.tngtech.archunit.core.domain.JavaClass;
import com.tngtech.archunit.core.domain.JavaClasses;
import com.tngtech.archunit.lang.ArchRule;
import io.varve.image.storage.StorageEvent;
import io.varve.image.storage.internal.Directories;
import java.nio.file.Files;
import java.security.SecureRandom;
import java.time.Instant;
import java.util.List;
import java.util.Map;
import java.util.Random;
import java.util.Set;
import java.util.UUID;
import java.util.concurrent.ThreadLocalRandom;
import java.util.concurrent.TimeUnit;
import java.util.stream.Stream;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;
import org.junit.jupiter.params.provider.ValueSource;

/// The dependencies that each module and package may have. A rule that matches no class fails.
@Tag("structure")
class LayeringTest {
  private final JavaClasses product = ProductClasses.all();

  /// Each module and those it may know: `ffi <- image <- engine <- catalog`, `nbd` and `img` beside
  /// the engine, `cli` on top.
  private static final Map<String, Set<String>> MAY_KNOW =
      Map.ofEntries(
          Map.entry("ffi", Set.of()),
          Map.entry("image", Set.of("ffi")),
          Map.entry("testkit", Set.of("ffi", "image")),
          Map.entry("nbd", Set.of("ffi", "image")),
          Map.entry("vhost", Set.of("ffi", "image")),
          Map.entry("img", Set.of("ffi", "image", "nbd")),
          Map.entry("engine", Set.of("ffi", "image")),
          Map.entry("catalog", Set.of("image", "engine")),
          Map.entry("vm", Set.of("ffi", "image", "nbd", "engine")),
          Map.entry("backup", Set.of("ffi", "image", "engine")),
          Map.entry("api", Set.of()),
          Map.entry("ops", Set.of("ffi", "image", "nbd", "engine", "backup", "api")),
          Map.entry("server", Set.of("ffi", "image", "nbd", "vhost", "engine", "api", "ops")),
          Map.entry("cli", Set.of("image", "img", "engine", "catalog", "api", "ops", "server")));

  private static final String INTERNAL = "io.varve.engine.internal";

  /// The engine's parts and their packages, from the lowest to the highest.
  private static final List<Part> PARTS =
      List.of(
          new Part("store", "host pool readers row metadata journal lifecycle state tree"),
          new Part("access", "drift attach machine guard job open"),
          new Part(
              "disk",
              "space integrity merge snapshot.storage snapshot.compute snapshot core clone diff"),
          new Part("vm", "mirror core relocate intake refresh serve"),
          new Part("protection", "schedule replication.source replication restore.live restore"),
          new Part("admin", "doctor upgrade core cluster"));

  private record Part(String name, String children) {
    /// The part's own package wires the others, so it is the last.
    Stream<String> packages() {
      String own = INTERNAL + "." + name;
      return Stream.concat(
          Stream.of(children.split(" ")).map(child -> own + "." + child), Stream.of(own));
    }
  }

  private static final String[] JSON = {"tools.jackson..", "com.fasterxml.jackson.."};
  private static final String[] SQL = {
    "java.sql..", "javax.sql..", "org.sqlite..", "org.jdbi..", "org.flywaydb..", "org.postgresql.."
  };
  private static final String[] HTTP = {
    "java.net.http..", "com.sun.net.httpserver..", "org.eclipse.jetty..", "org.apache.hc.."
  };
  private static final String[] LOGGING = {
    "org.slf4j..", "ch.qos.logback..", "java.util.logging.."
  };

  @Test
  void findsTheClasses() {
    assertThat(product.stream().map(JavaClass::getPackageName)).contains("io.varve.image");
  }

  @ParameterizedTest
  @ValueSource(
      strings = {
        "ffi", "image", "testkit", "nbd", "vhost", "img", "engine", "catalog", "vm", "api", "ops",
        "server", "cli", "backup"
      })
  void eachModuleKnowsOnlyThoseBelow(String module) {
    String[] others =
        Stream.concat(MAY_KNOW.keySet().stream(), Stream.of("tests"))
            .filter(other -> !other.equals(module) && !MAY_KNOW.get(module).contains(other))
            .map(other -> "io.varve." + other + "..")
            .toArray(String[]::new);
    check(noClasses().that(are(module)).should().dependOnClassesThat(resideInAnyPackage(others)));
  }

  @Test
  void eachPartAndPackageOfTheEngineUsesOnlyThoseBelow() {
    List<String> order =
        Stream.concat(PARTS.stream().flatMap(Part::packages), Stream.of(INTERNAL)).toList();
    assertThat(order)
        .containsAll(
            product.stream()
                .map(JavaClass::getPackageName)
                .filter(name -> name.startsWith(INTERNAL))
                .toList());
    for (int i = 0; i < order.size() - 1; i++) {
      String[] above = order.subList(i + 1, order.size()).toArray(String[]::new);
      check(
          noClasses()
              .that()
              .resideInAPackage(order.get(i))
              .should()
              .dependOnClassesThat(resideInAnyPackage(above)));
    }
  }

  @ParameterizedTest
  @ValueSource(strings = {"ServerAddress", "GuestAddress"})
  void onlyTheMachinePackageInterpretsAddresses(String type) {
    String machine = INTERNAL + ".access.machine";
    assertThat(product.contain(machine + "." + type)).isTrue();
    noClasses()
        .that()
        .resideOutsideOfPackages(machine, INTERNAL + ".admin.upgrade")
        .should()
        .dependOnClassesThat()
        .haveFullyQualifiedName(machine + "." + type)
        .check(product);
  }

  @ParameterizedTest
  @CsvSource({
    "io.varve.engine.vm.VmLink, connect, .*[.]VmLinks",
    "io.varve.engine.internal.access.machine.VmLinks, connect, .*[.](VmConnector|GuestMarker)",
    "io.varve.ffi.libvirt.LibvirtConnection, open, io.varve.vm.libvirt[.].*"
  })
  void onlyTheConnectorAndTheDriversConnectToHypervisors(
      String type, String method, String callers) {
    assertThat(product.get(type).getMethod(method, String.class).getAccessesToSelf())
        .extracting(call -> call.getOriginOwner().getName())
        .isNotEmpty()
        .allMatch(name -> name.matches(callers));
  }

  @ParameterizedTest
  @ValueSource(strings = {"AttentionItem", "Fix"})
  void onlyTheChecksCreateFindings(String type) {
    assertThat(product.get("io.varve.api.system." + type).getConstructorCallsToSelf())
        .extracting(call -> call.getOriginOwner().getPackageName())
        .containsOnly("io.varve.ops.health");
  }

  /// Other classes use `StorageDriver` or `InPlaceDriver`.
  @Test
  void fewClassesAskWhetherAVmIsDirect() {
    assertThat(
            Stream.concat(
                    product
                        .get("io.varve.engine.view.DiskPlacement")
                        .getField("DIRECT")
                        .getAccessesToSelf()
                        .stream(),
                    product
                        .get("io.varve.engine.view.Mirrors$Settings")
                        .getMethod("direct")
                        .getAccessesToSelf()
                        .stream())
                .map(access -> access.getOriginOwner().getName().replaceAll(".*[.]|[$].*", "")))
        .containsOnly(
            // These choose an implementation.
            "DiskPlacement",
            "InPlaceDriver",
            "StorageDrivers",
            "OriginalImages",
            "RepositoryArchive",
            "Replacement",
            // These work only for such VMs.
            "DirectSession",
            "DirectTransfers",
            "DirectChecks",
            // These schedule their backups and boot tests.
            "UpkeepRun",
            "VerificationsImpl",
            // These store or report the setting.
            "VmConnection",
            "Setting",
            "VmResults");
  }

  @Test
  void onlyTheWiringUsesTheComponents() {
    check(
        classes()
            .that()
            .haveNameMatching(INTERNAL + "[.]\\w+[.]\\w+Components")
            .should()
            .onlyHaveDependentClassesThat()
            .haveNameMatching(INTERNAL + "[.](Engine|\\w+[.]\\w+Components(\\$.*)?)"));
  }

  /// Every other service is reached through `Internals`.
  @Test
  void theEngineHasOneInternalEntry() {
    assertThat(product.get("io.varve.engine.Varve").getMethodsWithParameterTypeOfSelf())
        .filteredOn(method -> method.getOwner().getPackageName().startsWith("io.varve.engine"))
        .extracting(method -> method.getOwner().getSimpleName() + "." + method.getName())
        .containsExactly("Internals.of");
  }

  /// The engine does I/O through a `Context`, or in methods that declare an `IOException`.
  @Test
  void aRevertIsPlannedWithoutIo() {
    DescribedPredicate<JavaCall<?>> mayFail =
        describe("declares an exception", call -> !call.getTarget().getThrowsClause().isEmpty());
    noClasses()
        .that()
        .haveNameMatching(".*\\.RevertPlan(\\$.*)?")
        .should()
        .dependOnClassesThat(resideInAnyPackage("java.io..", "java.nio..", "io.varve.ffi.."))
        .orShould()
        .dependOnClassesThat()
        .haveNameMatching(".*\\.(Context|Resolver|VmConnector|VmDisks|VmSnapshots)")
        .orShould()
        .callCodeUnitWhere(mayFail)
        .check(product);
  }

  @Test
  void onlyFfiReachesNativeCode() {
    check(
        noClasses()
            .that()
            .resideOutsideOfPackage("io.varve.ffi..")
            .should()
            .dependOnClassesThat()
            .resideInAPackage("java.lang.foreign..")
            .orShould()
            .accessTargetWhere(
                isCallTo(System.class, "load", "loadLibrary")
                    .or(isCallTo(Runtime.class, "load", "loadLibrary"))));
  }

  @Test
  void theFormatKnowsTheJavaLanguageAndNothingElse() {
    Set<String> javaBase = Object.class.getModule().getPackages();
    DescribedPredicate<JavaClass> inJavaBase =
        describe(
            "in java.base",
            type -> javaBase.contains(type.getBaseComponentType().getPackageName()));
    DescribedPredicate<JavaClass> primitive =
        describe("primitive", type -> type.getBaseComponentType().isPrimitive());
    check(
        classes()
            .that()
            .resideInAPackage("io.varve.image.qcow2.format..")
            .should()
            .onlyDependOnClassesThat(
                inJavaBase
                    .or(primitive)
                    .or(resideInAnyPackage("io.varve.image.qcow2.format..", "org.jspecify.."))));
  }

  @Test
  void openDisksKnowNoProtocol() {
    check(
        noClasses()
            .that()
            .resideInAPackage("io.varve.server.disk..")
            .should()
            .dependOnClassesThat(
                resideInAnyPackage(
                    "io.varve.nbd..", "io.varve.vhost..", "io.varve.server.frontend..")));
  }

  @Test
  void aStorageKnowsNoFormat() {
    check(
        noClasses()
            .that()
            .resideInAPackage("io.varve.image.storage..")
            .should()
            .dependOnClassesThat(
                resideInAnyPackage(
                    "io.varve.image.qcow2..",
                    "io.varve.image.raw..",
                    "io.varve.image.chain..",
                    "io.varve.image.op..")));
  }

  @Test
  void onlyQemusStepsHaveNames() {
    check(
        noClasses()
            .that()
            .resideInAPackage("io.varve.image..")
            .and()
            .resideOutsideOfPackages("io.varve.image.storage..", "io.varve.image.qcow2.steps..")
            .should()
            .dependOnClassesThat()
            .belongToAnyOf(StorageEvent.class));
  }

  @Test
  void aLayerKnowsNothingOfWhatLiesUnderIt() {
    check(
        noClasses()
            .that()
            .resideInAnyPackage("io.varve.image.qcow2..", "io.varve.image.raw..")
            .should()
            .dependOnClassesThat(
                resideInAnyPackage("io.varve.image.chain..", "io.varve.image.op..")));
  }

  @ParameterizedTest
  @ValueSource(strings = {"ffi", "image", "testkit", "nbd", "vhost", "img"})
  void theLibrariesStandAlone(String module) {
    Stream.of(JSON, SQL, HTTP, LOGGING)
        .forEach(libraries ->
            check(
                noClasses()
                    .that(are(module))
                    .should()
                    .dependOnClassesThat(resideInAnyPackage(libraries))));
  }

  @ParameterizedTest
  @ValueSource(strings = {"engine", "cli"})
  void onlyTheCatalogSpeaksSql(String module) {
    check(noClasses().that(are(module)).should().dependOnClassesThat(resideInAnyPackage(SQL)));
  }

  /// Clock, randomness and waiting are handed in, so that one seed reproduces a run. A call uses
  /// them; a reference such as `UUID::randomUUID` is a way to hand them in, and is allowed.
  @ParameterizedTest
  @ValueSource(strings = {"image", "engine"})
  void timeAndChanceAreHandedIn(String module) {
    check(
        noClasses()
            .that(are(module))
            .and()
            // The names of its temporary files must differ between hosts, and affect no result.
            .doNotHaveSimpleName("AtomicFile")
            .should()
            .callMethodWhere(
                isCallTo(Thread.class, "sleep")
                    .or(isCallTo(TimeUnit.class, "sleep"))
                    .or(isCallTo(Instant.class, "now"))
                    .or(isCallTo(System.class, "currentTimeMillis"))
                    .or(isCallTo(Math.class, "random"))
                    .or(isCallTo(UUID.class, "randomUUID"))
                    .or(isCallTo(ThreadLocalRandom.class, "current")))
            .orShould()
            .callConstructor(Random.class)
            .orShould()
            .callConstructor(SecureRandom.class));
  }

  /// Small files are replaced through `AtomicFile`. The other classes listed here rename images,
  /// guest data or folders.
  @ParameterizedTest
  @ValueSource(strings = {"engine", "server", "vm"})
  void onlyAtomicFileReplacesSmallFiles(String module) {
    check(
        noClasses()
            .that(are(module))
            .and()
            // It tests how the file system renames, in a scratch directory.
            .doNotHaveSimpleName("StoreContract")
            .and()
            .haveNameNotMatching(
                ".*\\.(AtomicFile|Fence|WorkFolder|ImageFiles|ReturnFiles)(\\$.*)?")
            .should()
            .accessTargetWhere(
                isCallTo(Files.class, "move").or(isCallTo(Directories.class, "replace"))));
  }

  private static DescribedPredicate<JavaClass> are(String module) {
    return resideInAnyPackage("io.varve." + module + "..");
  }

  private static DescribedPredicate<JavaAccess<?>> isCallTo(Class<?> owner, String... methods) {
    Set<String> names = Set.of(methods);
    return describe(
        owner.getSimpleName() + "." + String.join("/", methods),
        call ->
            call.getTargetOwner().isEquivalentTo(owner)
                && names.contains(call.getTarget().getName()));
  }

  private void check(ArchRule rule) {
    rule.check(product);
  }
}

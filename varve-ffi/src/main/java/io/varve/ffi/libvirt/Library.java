// SPDX-License-Identifier: Apache-2.0
package io.varve.ffi.libvirt;

import static java.lang.foreign.ValueLayout.ADDRESS;
import static java.lang.foreign.ValueLayout.JAVA_INT;
import static java.lang.foreign.ValueLayout.JAVA_LONG;

import java.lang.foreign.Arena;
import java.lang.foreign.FunctionDescriptor;
import java.lang.foreign.Linker;
import java.lang.foreign.MemoryLayout;
import java.lang.foreign.MemorySegment;
import java.lang.foreign.SymbolLookup;
import java.lang.invoke.MethodHandle;
import java.lang.invoke.MethodHandles;
import java.lang.invoke.MethodType;
import java.util.NoSuchElementException;
import java.util.Optional;

/// The functions of `libvirt.so.0` that Varve calls, found once. All of them are older than libvirt
/// 3.8.
///
/// A pointer that a function returns is null after an error, a number is -1. The error belongs to
/// the thread of the operating system: it is asked for right after the call, before anything that
/// could move a virtual thread to another carrier.
///
/// @param errorCode `int virGetLastErrorCode(void)`
/// @param errorMessage `const char *virGetLastErrorMessage(void)`, which stays libvirt's
/// @param open `virConnectPtr virConnectOpen(const char *name)`
/// @param close `int virConnectClose(virConnectPtr conn)`
/// @param hypervisor `const char *virConnectGetType(virConnectPtr conn)`, which stays libvirt's
/// @param version `int virConnectGetVersion(virConnectPtr conn, unsigned long *hvVer)`
/// @param libraryVersion `int virConnectGetLibVersion(virConnectPtr conn, unsigned long *libVer)`
/// @param lookup `virDomainPtr virDomainLookupByName(virConnectPtr conn, const char *name)`
/// @param lookupByUuid `virDomainPtr virDomainLookupByUUIDString(virConnectPtr conn, const char
///   *uuidstr)`
/// @param domains `int virConnectListAllDomains(virConnectPtr conn, virDomainPtr **domains,
///   unsigned int flags)`; each entry is for [#freeDomain], the array for [#free]
/// @param name `const char *virDomainGetName(virDomainPtr domain)`, which stays libvirt's
/// @param uuid `int virDomainGetUUIDString(virDomainPtr domain, char *buf)`
/// @param hasManagedSave `int virDomainHasManagedSaveImage(virDomainPtr dom, unsigned int flags)`
/// @param managedSaveXml `char *virDomainManagedSaveGetXMLDesc(virDomainPtr domain, unsigned int
///   flags)`, for [#free]
/// @param defineManagedSave `int virDomainManagedSaveDefineXML(virDomainPtr domain, const char
///   *dxml, unsigned int flags)`
/// @param lookupPool `virStoragePoolPtr virStoragePoolLookupByName(virConnectPtr conn, const char
///   *name)`, for [#freePool]
/// @param poolXml `char *virStoragePoolGetXMLDesc(virStoragePoolPtr pool, unsigned int flags)`, for
///   [#free]
/// @param freePool `int virStoragePoolFree(virStoragePoolPtr pool)`
/// @param define `virDomainPtr virDomainDefineXML(virConnectPtr conn, const char *xml)`
/// @param createTransient `virDomainPtr virDomainCreateXML(virConnectPtr conn, const char *xmlDesc,
///   unsigned int flags)`
/// @param capabilities `char *virConnectGetCapabilities(virConnectPtr conn)`, for [#free]
/// @param toNative `char *virConnectDomainXMLToNative(virConnectPtr conn, const char *format, const
///   char *xml, unsigned int flags)`, for [#free]
/// @param restore `int virDomainRestoreFlags(virConnectPtr conn, const char *from, const char
///   *dxml, unsigned int flags)`
/// @param defineSaveImage `int virDomainSaveImageDefineXML(virConnectPtr conn, const char *file,
///   const char *dxml, unsigned int flags)`
/// @param time `int virDomainGetTime(virDomainPtr dom, long long *seconds, unsigned int *nseconds,
///   unsigned int flags)`
/// @param setTime `int virDomainSetTime(virDomainPtr dom, long long seconds, unsigned int nseconds,
///   unsigned int flags)`
/// @param freeDomain `int virDomainFree(virDomainPtr domain)`
/// @param xml `char *virDomainGetXMLDesc(virDomainPtr domain, unsigned int flags)`, for [#free]
/// @param state `int virDomainGetState(virDomainPtr domain, int *state, int *reason, unsigned int
///   flags)`
/// @param diskErrors `int virDomainGetDiskErrors(virDomainPtr dom, virDomainDiskErrorPtr errors,
///   unsigned int maxerrors, unsigned int flags)`; each name is for [#free]
/// @param persistent `int virDomainIsPersistent(virDomainPtr dom)`
/// @param autostart `int virDomainGetAutostart(virDomainPtr domain, int *autostart)`
/// @param setAutostart `int virDomainSetAutostart(virDomainPtr domain, int autostart)`
/// @param undefine `int virDomainUndefineFlags(virDomainPtr domain, unsigned int flags)`
/// @param create `int virDomainCreate(virDomainPtr domain)`
/// @param destroy `int virDomainDestroy(virDomainPtr domain)`
/// @param resume `int virDomainResume(virDomainPtr domain)`
/// @param shutdown `int virDomainShutdown(virDomainPtr domain)`
/// @param suspend `int virDomainSuspend(virDomainPtr domain)`
/// @param reset `int virDomainReset(virDomainPtr domain, unsigned int flags)`
/// @param attach `int virDomainAttachDeviceFlags(virDomainPtr domain, const char *xml, unsigned int
///   flags)`
/// @param detach `int virDomainDetachDeviceFlags(virDomainPtr domain, const char *xml, unsigned int
///   flags)`
/// @param snapshot `virDomainSnapshotPtr virDomainSnapshotCreateXML(virDomainPtr domain, const char
///   *xmlDesc, unsigned int flags)`
/// @param snapshots `int virDomainListAllSnapshots(virDomainPtr domain, virDomainSnapshotPtr
///   **snaps, unsigned int flags)`; each entry is for [#freeSnapshot], the array for [#free]
/// @param snapshotName `const char *virDomainSnapshotGetName(virDomainSnapshotPtr snapshot)`, which
///   stays libvirt's
/// @param snapshotXml `char *virDomainSnapshotGetXMLDesc(virDomainSnapshotPtr snapshot, unsigned
///   int flags)`, for [#free]
/// @param isCurrent `int virDomainSnapshotIsCurrent(virDomainSnapshotPtr snapshot, unsigned int
///   flags)`
/// @param revert `int virDomainRevertToSnapshot(virDomainSnapshotPtr snapshot, unsigned int flags)`
/// @param deleteSnapshot `int virDomainSnapshotDelete(virDomainSnapshotPtr snapshot, unsigned int
///   flags)`
/// @param freeSnapshot `int virDomainSnapshotFree(virDomainSnapshotPtr snapshot)`
/// @param freeze `int virDomainFSFreeze(virDomainPtr dom, const char **mountpoints, unsigned int
///   nmountpoints, unsigned int flags)`
/// @param thaw `int virDomainFSThaw(virDomainPtr dom, const char **mountpoints, unsigned int
///   nmountpoints, unsigned int flags)`
/// @param fileSystems `int virDomainGetFSInfo(virDomainPtr dom, virDomainFSInfoPtr **info, unsigned
///   int flags)`; each entry is for [#freeFileSystem], the array for [#free]
/// @param freeFileSystem `void virDomainFSInfoFree(virDomainFSInfoPtr info)`
/// @param job `int virDomainGetJobStats(virDomainPtr domain, int *type, virTypedParameterPtr
///   *params, int *nparams, unsigned int flags)`, for [#freeParameters]
/// @param parameter `int virTypedParamsGetInt(virTypedParameterPtr params, int nparams, const char
///   *name, int *value)`, which returns 0 where there is none of that name
/// @param freeParameters `void virTypedParamsFree(virTypedParameterPtr params, int nparams)`
/// @param newStream `virStreamPtr virStreamNew(virConnectPtr conn, unsigned int flags)`
/// @param openConsole `int virDomainOpenConsole(virDomainPtr dom, const char *dev_name,
///   virStreamPtr st, unsigned int flags)`
/// @param receive `int virStreamRecv(virStreamPtr stream, char *data, size_t nbytes)`, which
///   returns -2 if a non-blocking stream has no data
/// @param freeStream `int virStreamFree(virStreamPtr stream)`
/// @param blockCopy `int virDomainBlockCopy(virDomainPtr dom, const char *disk, const char
///   *destxml, virTypedParameterPtr params, int nparams, unsigned int flags)`
/// @param blockJob `int virDomainGetBlockJobInfo(virDomainPtr dom, const char *disk,
///   virDomainBlockJobInfoPtr info, unsigned int flags)`, which returns 0 if there is no job
/// @param endBlockJob `int virDomainBlockJobAbort(virDomainPtr dom, const char *disk, unsigned int
///   flags)`
/// @param blockResize `int virDomainBlockResize(virDomainPtr dom, const char *disk, unsigned long
///   long size, unsigned int flags)`
/// @param addParameter `int virTypedParamsAddString(virTypedParameterPtr *params, int *nparams, int
///   *maxparams, const char *name, const char *value)`
/// @param migrate `int virDomainMigrateToURI3(virDomainPtr domain, const char *dconnuri,
///   virTypedParameterPtr params, unsigned int nparams, unsigned int flags)`
/// @param jobInfo `int virDomainGetJobInfo(virDomainPtr domain, virDomainJobInfoPtr info)`
/// @param abortJob `int virDomainAbortJob(virDomainPtr domain)`
/// @param free `void free(void *ptr)` of the C library
record Library(
    MethodHandle errorCode,
    MethodHandle errorMessage,
    MethodHandle open,
    MethodHandle close,
    MethodHandle hypervisor,
    MethodHandle version,
    MethodHandle libraryVersion,
    MethodHandle lookup,
    MethodHandle lookupByUuid,
    MethodHandle domains,
    MethodHandle name,
    MethodHandle uuid,
    MethodHandle hasManagedSave,
    MethodHandle managedSaveXml,
    MethodHandle defineManagedSave,
    MethodHandle lookupPool,
    MethodHandle poolXml,
    MethodHandle freePool,
    MethodHandle define,
    MethodHandle createTransient,
    MethodHandle capabilities,
    MethodHandle toNative,
    MethodHandle restore,
    MethodHandle defineSaveImage,
    MethodHandle time,
    MethodHandle setTime,
    MethodHandle freeDomain,
    MethodHandle xml,
    MethodHandle state,
    MethodHandle diskErrors,
    MethodHandle persistent,
    MethodHandle autostart,
    MethodHandle setAutostart,
    MethodHandle undefine,
    MethodHandle create,
    MethodHandle destroy,
    MethodHandle resume,
    MethodHandle shutdown,
    MethodHandle suspend,
    MethodHandle reset,
    MethodHandle attach,
    MethodHandle detach,
    MethodHandle snapshot,
    MethodHandle snapshots,
    MethodHandle snapshotName,
    MethodHandle snapshotXml,
    MethodHandle isCurrent,
    MethodHandle revert,
    MethodHandle deleteSnapshot,
    MethodHandle freeSnapshot,
    MethodHandle freeze,
    MethodHandle thaw,
    MethodHandle fileSystems,
    MethodHandle freeFileSystem,
    MethodHandle job,
    MethodHandle parameter,
    MethodHandle freeParameters,
    MethodHandle newStream,
    MethodHandle openConsole,
    MethodHandle receive,
    MethodHandle freeStream,
    MethodHandle blockCopy,
    MethodHandle blockJob,
    MethodHandle endBlockJob,
    MethodHandle blockResize,
    MethodHandle addParameter,
    MethodHandle migrate,
    MethodHandle jobInfo,
    MethodHandle abortJob,
    MethodHandle free) {
  static final String FILE = "libvirt.so.0";

  /// Empty where the host has no libvirt.
  static final Optional<Library> FOUND = find(FILE);

  static Optional<Library> find(String file) {
    try {
      SymbolLookup libvirt = SymbolLookup.libraryLookup(file, Arena.global());
      silence(libvirt);
      return Optional.of(link(libvirt));
    } catch (IllegalArgumentException | NoSuchElementException _) {
      return Optional.empty();
    }
  }

  private static Library link(SymbolLookup libvirt) {
    return new Library(
        returnsInt(libvirt, "virGetLastErrorCode"),
        returnsPointer(libvirt, "virGetLastErrorMessage"),
        returnsPointer(libvirt, "virConnectOpen", ADDRESS),
        returnsInt(libvirt, "virConnectClose", ADDRESS),
        returnsPointer(libvirt, "virConnectGetType", ADDRESS),
        returnsInt(libvirt, "virConnectGetVersion", ADDRESS, ADDRESS),
        returnsInt(libvirt, "virConnectGetLibVersion", ADDRESS, ADDRESS),
        returnsPointer(libvirt, "virDomainLookupByName", ADDRESS, ADDRESS),
        returnsPointer(libvirt, "virDomainLookupByUUIDString", ADDRESS, ADDRESS),
        returnsInt(libvirt, "virConnectListAllDomains", ADDRESS, ADDRESS, JAVA_INT),
        returnsPointer(libvirt, "virDomainGetName", ADDRESS),
        returnsInt(libvirt, "virDomainGetUUIDString", ADDRESS, ADDRESS),
        returnsInt(libvirt, "virDomainHasManagedSaveImage", ADDRESS, JAVA_INT),
        returnsPointer(libvirt, "virDomainManagedSaveGetXMLDesc", ADDRESS, JAVA_INT),
        returnsInt(libvirt, "virDomainManagedSaveDefineXML", ADDRESS, ADDRESS, JAVA_INT),
        returnsPointer(libvirt, "virStoragePoolLookupByName", ADDRESS, ADDRESS),
        returnsPointer(libvirt, "virStoragePoolGetXMLDesc", ADDRESS, JAVA_INT),
        returnsInt(libvirt, "virStoragePoolFree", ADDRESS),
        returnsPointer(libvirt, "virDomainDefineXML", ADDRESS, ADDRESS),
        returnsPointer(libvirt, "virDomainCreateXML", ADDRESS, ADDRESS, JAVA_INT),
        returnsPointer(libvirt, "virConnectGetCapabilities", ADDRESS),
        returnsPointer(libvirt, "virConnectDomainXMLToNative", ADDRESS, ADDRESS, ADDRESS, JAVA_INT),
        returnsInt(libvirt, "virDomainRestoreFlags", ADDRESS, ADDRESS, ADDRESS, JAVA_INT),
        returnsInt(libvirt, "virDomainSaveImageDefineXML", ADDRESS, ADDRESS, ADDRESS, JAVA_INT),
        returnsInt(libvirt, "virDomainGetTime", ADDRESS, ADDRESS, ADDRESS, JAVA_INT),
        returnsInt(libvirt, "virDomainSetTime", ADDRESS, JAVA_LONG, JAVA_INT, JAVA_INT),
        returnsInt(libvirt, "virDomainFree", ADDRESS),
        returnsPointer(libvirt, "virDomainGetXMLDesc", ADDRESS, JAVA_INT),
        returnsInt(libvirt, "virDomainGetState", ADDRESS, ADDRESS, ADDRESS, JAVA_INT),
        returnsInt(libvirt, "virDomainGetDiskErrors", ADDRESS, ADDRESS, JAVA_INT, JAVA_INT),
        returnsInt(libvirt, "virDomainIsPersistent", ADDRESS),
        returnsInt(libvirt, "virDomainGetAutostart", ADDRESS, ADDRESS),
        returnsInt(libvirt, "virDomainSetAutostart", ADDRESS, JAVA_INT),
        returnsInt(libvirt, "virDomainUndefineFlags", ADDRESS, JAVA_INT),
        returnsInt(libvirt, "virDomainCreate", ADDRESS),
        returnsInt(libvirt, "virDomainDestroy", ADDRESS),
        returnsInt(libvirt, "virDomainResume", ADDRESS),
        returnsInt(libvirt, "virDomainShutdown", ADDRESS),
        returnsInt(libvirt, "virDomainSuspend", ADDRESS),
        returnsInt(libvirt, "virDomainReset", ADDRESS, JAVA_INT),
        returnsInt(libvirt, "virDomainAttachDeviceFlags", ADDRESS, ADDRESS, JAVA_INT),
        returnsInt(libvirt, "virDomainDetachDeviceFlags", ADDRESS, ADDRESS, JAVA_INT),
        returnsPointer(libvirt, "virDomainSnapshotCreateXML", ADDRESS, ADDRESS, JAVA_INT),
        returnsInt(libvirt, "virDomainListAllSnapshots", ADDRESS, ADDRESS, JAVA_INT),
        returnsPointer(libvirt, "virDomainSnapshotGetName", ADDRESS),
        returnsPointer(libvirt, "virDomainSnapshotGetXMLDesc", ADDRESS, JAVA_INT),
        returnsInt(libvirt, "virDomainSnapshotIsCurrent", ADDRESS, JAVA_INT),
        returnsInt(libvirt, "virDomainRevertToSnapshot", ADDRESS, JAVA_INT),
        returnsInt(libvirt, "virDomainSnapshotDelete", ADDRESS, JAVA_INT),
        returnsInt(libvirt, "virDomainSnapshotFree", ADDRESS),
        returnsInt(libvirt, "virDomainFSFreeze", ADDRESS, ADDRESS, JAVA_INT, JAVA_INT),
        returnsInt(libvirt, "virDomainFSThaw", ADDRESS, ADDRESS, JAVA_INT, JAVA_INT),
        returnsInt(libvirt, "virDomainGetFSInfo", ADDRESS, ADDRESS, JAVA_INT),
        returnsNothing(libvirt, "virDomainFSInfoFree", ADDRESS),
        returnsInt(libvirt, "virDomainGetJobStats", ADDRESS, ADDRESS, ADDRESS, ADDRESS, JAVA_INT),
        returnsInt(libvirt, "virTypedParamsGetInt", ADDRESS, JAVA_INT, ADDRESS, ADDRESS),
        returnsNothing(libvirt, "virTypedParamsFree", ADDRESS, JAVA_INT),
        returnsPointer(libvirt, "virStreamNew", ADDRESS, JAVA_INT),
        returnsInt(libvirt, "virDomainOpenConsole", ADDRESS, ADDRESS, ADDRESS, JAVA_INT),
        returnsInt(libvirt, "virStreamRecv", ADDRESS, ADDRESS, JAVA_LONG),
        returnsInt(libvirt, "virStreamFree", ADDRESS),
        returnsInt(
            libvirt, "virDomainBlockCopy", ADDRESS, ADDRESS, ADDRESS, ADDRESS, JAVA_INT, JAVA_INT),
        returnsInt(libvirt, "virDomainGetBlockJobInfo", ADDRESS, ADDRESS, ADDRESS, JAVA_INT),
        returnsInt(libvirt, "virDomainBlockJobAbort", ADDRESS, ADDRESS, JAVA_INT),
        returnsInt(libvirt, "virDomainBlockResize", ADDRESS, ADDRESS, JAVA_LONG, JAVA_INT),
        returnsInt(libvirt, "virTypedParamsAddString", ADDRESS, ADDRESS, ADDRESS, ADDRESS, ADDRESS),
        returnsInt(
            libvirt, "virDomainMigrateToURI3", ADDRESS, ADDRESS, ADDRESS, JAVA_INT, JAVA_INT),
        returnsInt(libvirt, "virDomainGetJobInfo", ADDRESS, ADDRESS),
        returnsInt(libvirt, "virDomainAbortJob", ADDRESS),
        returnsNothing(Linker.nativeLinker().defaultLookup(), "free", ADDRESS));
  }

  private static MethodHandle returnsInt(SymbolLookup in, String name, MemoryLayout... takes) {
    return function(in, name, FunctionDescriptor.of(JAVA_INT, takes));
  }

  private static MethodHandle returnsPointer(SymbolLookup in, String name, MemoryLayout... takes) {
    return function(in, name, FunctionDescriptor.of(ADDRESS, takes));
  }

  private static MethodHandle returnsNothing(SymbolLookup in, String name, MemoryLayout... takes) {
    return function(in, name, FunctionDescriptor.ofVoid(takes));
  }

  private static MethodHandle function(SymbolLookup in, String name, FunctionDescriptor shape) {
    return Linker.nativeLinker().downcallHandle(in.findOrThrow(name), shape);
  }

  /// `void virSetErrorFunc(void *userData, virErrorFunc handler)`: without a handler of the
  /// program's own, libvirt prints each error to standard error.
  private static void silence(SymbolLookup libvirt) {
    try {
      MethodHandle ignore =
          MethodHandles.lookup()
              .findStatic(
                  Library.class,
                  "ignore",
                  MethodType.methodType(void.class, MemorySegment.class, MemorySegment.class));
      MemorySegment handler =
          Linker.nativeLinker()
              .upcallStub(ignore, FunctionDescriptor.ofVoid(ADDRESS, ADDRESS), Arena.global());
      returnsNothing(libvirt, "virSetErrorFunc", ADDRESS, ADDRESS)
          .invokeExact(MemorySegment.NULL, handler);
    } catch (Throwable e) {
      throw unchecked(e);
    }
  }

  /// `void (*virErrorFunc)(void *userData, virErrorPtr error)`
  @SuppressWarnings("unused")
  private static void ignore(MemorySegment userData, MemorySegment error) {}

  /// A call whose result is null after an error.
  @FunctionalInterface
  interface PointerCall {
    MemorySegment run() throws Throwable;
  }

  /// A call whose result is -1 after an error.
  @FunctionalInterface
  interface NumberCall {
    int run() throws Throwable;
  }

  MemorySegment pointer(PointerCall call) throws LibvirtException {
    MemorySegment result;
    try {
      result = call.run();
    } catch (Throwable e) {
      throw unchecked(e);
    }
    if (result.address() == 0) {
      throw error();
    }
    return result;
  }

  /// Copies and frees the string that a call allocates.
  String takeText(PointerCall call) throws LibvirtException {
    MemorySegment string = pointer(call);
    try {
      return text(string);
    } finally {
      free(free, string);
    }
  }

  int number(NumberCall call) throws LibvirtException {
    int result;
    try {
      result = call.run();
    } catch (Throwable e) {
      throw unchecked(e);
    }
    if (result < 0) {
      throw error();
    }
    return result;
  }

  private LibvirtException error() {
    try {
      int code = (int) errorCode.invokeExact();
      return new LibvirtException(code, text((MemorySegment) errorMessage.invokeExact()));
    } catch (Throwable e) {
      throw unchecked(e);
    }
  }

  /// Gives back what a function handed out.
  void free(MethodHandle how, MemorySegment what) {
    try {
      how.invoke(what);
    } catch (Throwable e) {
      throw unchecked(e);
    }
  }

  void freeParameters(MemorySegment array, int length) {
    try {
      freeParameters.invokeExact(array, length);
    } catch (Throwable e) {
      throw unchecked(e);
    }
  }

  /// A copy of a string of libvirt.
  static String text(MemorySegment string) {
    return string.address() == 0 ? "" : string.reinterpret(Long.MAX_VALUE).getString(0);
  }

  private static RuntimeException unchecked(Throwable e) {
    if (e instanceof Error error) {
      throw error;
    }
    return e instanceof RuntimeException runtime ? runtime : new IllegalStateException(e);
  }
}

// SPDX-License-Identifier: Apache-2.0
package io.varve.engine.model;

import java.util.List;
import org.jspecify.annotations.Nullable;

/// A VM to bring into a pool.
///
/// @param address such as `libvirt:shop`
/// @param name its name in Varve; null for the one that it is registered under, or else its own
/// @param exclude devices to leave as they are
/// @param copy copy every file, and leave the originals
public record VmAdoptSpec(
    String address,
    @Nullable String name,
    String pool,
    List<String> exclude,
    boolean copy,
    boolean dryRun) {}

// SPDX-License-Identifier: Apache-2.0

/// Operations on whole VMs: their snapshots, reverts and clones, mirrors, adoption and served
/// guests. It depends on `store`, `access` and `disk`.
package io.varve.engine.internal.vm;

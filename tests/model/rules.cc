#include "tests/model/rules.h"

namespace picket::model {
namespace {

constexpr Field<Bounds> kBounds[] = {
    {"replicas", &Bounds::replicas},
    {"min_write", &Bounds::min_write},
    {"ops", &Bounds::ops},
    {"ops2", &Bounds::ops2},
    {"mints", &Bounds::mints},
    {"recoveries", &Bounds::recoveries},
    {"master_crashes", &Bounds::master_crashes},
    {"power_cuts", &Bounds::power_cuts},
    {"restarts", &Bounds::restarts},
    {"disk_losses", &Bounds::disk_losses},
    {"damages", &Bounds::damages},
    {"seals", &Bounds::seals},
    {"claim", &Bounds::claim},
    {"stale_deletes", &Bounds::stale_deletes},
    {"surplus_deletes", &Bounds::surplus_deletes},
    {"clones", &Bounds::clones},
    {"goal", &Bounds::goal},
    {"restore", &Bounds::restore},
    {"takeover", &Bounds::takeover},
    {"file_delete", &Bounds::file_delete},
    {"truncations", &Bounds::truncations},
    {"joiners", &Bounds::joiners},
    {"reopen", &Bounds::reopen},
    {"chunks", &Bounds::chunks},
    {"closed", &Bounds::closed},
    {"overwrite", &Bounds::overwrite},
    {"any_order", &Bounds::any_order},
    {"epoch_versions", &Bounds::epoch_versions},
    {"outsider", &Bounds::outsider},
    {"stray", &Bounds::stray},
    {"flush", &Bounds::flush},
    {"isolate_last", &Bounds::isolate_last},
    {"reads", &Bounds::reads},
    {"cached_reader", &Bounds::cached_reader},
    {"lease_wait", &Bounds::lease_wait},
    {"expect_fresh", &Bounds::expect_fresh},
    {"expect_acknowledged", &Bounds::expect_acknowledged},
    {"liveness", &Bounds::liveness},
    {"tolerate_lacking", &Bounds::tolerate_lacking},
    {"tolerate_stale", &Bounds::tolerate_stale},
    {"max_states", &Bounds::max_states},
};
static_assert(sizeof(Bounds) == std::size(kBounds) * sizeof(int), "a field is missing here");

constexpr Field<Rules> kRules[] = {
    {"membership", &Rules::membership},
    {"grant_members_only", &Rules::grant_members_only},
    {"reconcile_version", &Rules::reconcile_version},
    {"exact_mark", &Rules::exact_mark},
    {"applied_prefix", &Rules::applied_prefix},
    {"step_condition", &Rules::step_condition},
    {"commit_condition", &Rules::commit_condition},
    {"unclean", &Rules::unclean},
    {"durable_answers", &Rules::durable_answers},
    {"durable_mint", &Rules::durable_mint},
    {"one_primary", &Rules::one_primary},
    {"joiner_spares_good", &Rules::joiner_spares_good},
    {"create_above_mark", &Rules::create_above_mark},
    {"version_fence", &Rules::version_fence},
    {"generation_fence", &Rules::generation_fence},
    {"no_raise_by_packet", &Rules::no_raise_by_packet},
    {"no_create_by_packet", &Rules::no_create_by_packet},
    {"durable_mark", &Rules::durable_mark},
    {"epoch_fence", &Rules::epoch_fence},
    {"ack_every_member", &Rules::ack_every_member},
    {"begin_from", &Rules::begin_from},
    {"seal_membership", &Rules::seal_membership},
    {"recovery_members_only", &Rules::recovery_members_only},
    {"finish_once", &Rules::finish_once},
    {"claimant_generation", &Rules::claimant_generation},
    {"newest_seal", &Rules::newest_seal},
    {"recovery_digest", &Rules::recovery_digest},
    {"revive_complete", &Rules::revive_complete},
    {"sealed_digest", &Rules::sealed_digest},
    {"delete_instance", &Rules::delete_instance},
    {"delete_version", &Rules::delete_version},
    {"delete_pending", &Rules::delete_pending},
    {"mark_before_report", &Rules::mark_before_report},
    {"hot_readers_only", &Rules::hot_readers_only},
    {"clone_version", &Rules::clone_version},
    {"history", &Rules::history},
    {"journal_compare", &Rules::journal_compare},
    {"seal_version", &Rules::seal_version},
    {"add_chunk_fence", &Rules::add_chunk_fence},
    {"readable_from", &Rules::readable_from},
    {"read_acknowledged", &Rules::read_acknowledged},
    {"flush_applies_first", &Rules::flush_applies_first},
    {"unread_after_restart", &Rules::unread_after_restart},
};
static_assert(sizeof(Rules) == std::size(kRules) * sizeof(int), "a field is missing here");

}  // namespace

std::span<const Field<Rules>> ChunkRules() { return kRules; }

bool Configuration::Set(std::string_view assignment) {
  return SetField<Bounds>(kBounds, assignment, &bounds) || SetField<Rules>(kRules, assignment, &rules);
}

std::string Configuration::Describe() const {
  std::string out;
  for (const auto& field : kBounds) out += std::string(field.name) + "=" + std::to_string(bounds.*field.value) + "\n";
  for (const auto& field : kRules) out += std::string(field.name) + "=" + std::to_string(rules.*field.value) + "\n";
  return out;
}

}  // namespace picket::model

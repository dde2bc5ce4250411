#include "client/cli/engine/sync/differences.h"

#include <fmt/format.h>

#include <algorithm>
#include <map>
#include <ranges>
#include <set>
#include <utility>

#include "client/cli/engine/copy/file_time.h"
#include "client/cli/engine/tree/deferred_removals.h"
#include "client/cli/shell/interrupt.h"
#include "client/cli/shell/remote_path.h"

namespace picket::cli {
namespace {

constexpr uint64_t kMinHoleBytes = 64 << 10;  // a file with less is uploaded whole

const char* TypeOf(const TreeEntry& entry) { return NamesOf(entry.item.special.kind, entry.item.directory).phrase; }

bool HaveSameType(const PlannedItem& a, const PlannedItem& b) {
  return a.directory == b.directory && a.special.kind == b.special.kind;
}

// Each function returns whether the walk is to go on. A `name` is a path below the roots, and empty for them.
class DifferenceWalker {
 public:
  // `survey` walks the same trees, and returns that walker's Crowded(). It is called at most once, and may be empty.
  DifferenceWalker(const DifferenceOptions& options, const Sink& sink, std::function<std::set<FileId>()> survey = {})
      : options_(options), sink_(sink), survey_(std::move(survey)) {}

  // After the walk: the sources whose new names fit only on a new copy.
  std::set<FileId> Crowded() const {
    std::set<FileId> crowded;
    for (const auto& [file, first] : first_names_) {
      if (first.source_names <= options_.max_names && first.target_names > options_.max_names) crowded.insert(file);
    }
    return crowded;
  }

  bool HasUnseenNames() const {
    return std::ranges::any_of(first_names_ | std::views::values, [](const FirstName& first) {
      return std::max(first.source_names, first.target_names) < first.link_count;
    });
  }

  bool Visit(TreeEntry& source, std::string target, const std::string& name, const TreeEntry* existing) {
    PlannedItem& item = source.item;
    if (source.error) return sink_.Fail(item.source, *source.error);
    if (reports()) options_.statistics->AddSource(item);
    if (IsSpecial(item.special) && !options_.archive && !(options_.symlinks && IsSymlink(item.special))) {
      return sink_.Skip(item.source, TypeOf(source));
    }
    if (existing != nullptr && existing->error) return sink_.Fail(target, *existing->error);
    client::Result<std::vector<TreeEntry>> entries;
    if (item.directory) entries = options_.list_source(item.source);
    if (!entries) return sink_.Fail(item.source, entries.error());
    if (existing != nullptr && !HaveSameType(item, existing->item)) {
      if (!MakeWay(source, *existing, name, &target)) return true;
      existing = nullptr;
    }
    item.target = target;
    if (existing != nullptr) item.existing = existing->item.attributes();
    if (!item.directory) return VisitFile(source, existing);

    item.present = existing != nullptr;
    client::Result<std::vector<TreeEntry>> there;
    if (item.present) there = options_.list_target(target);
    if (!there) return sink_.Fail(target, there.error());
    const size_t depth = untouched_.size();
    if (options_.archive && !options_.all_directories && item.present && HaveSameAttributes(item, existing->item)) {
      untouched_.push_back(std::move(item));
    } else if (!Give(std::move(item))) {
      return false;
    }
    const bool go_on = Merge(*entries, target, name, *there);
    untouched_.resize(std::min(depth, untouched_.size()));
    return go_on;
  }

 private:
  // The first name of a source that has several.
  struct FirstName {
    std::string target;
    std::optional<FileId> kept;  // the file at the target, if it may stay
    bool unchanged = false;
    uint64_t target_names = 1;  // with those that are going to be linked
    uint64_t source_names = 1;
    uint64_t link_count = 1;  // of the source
  };

  bool reports() const { return sink_.context != nullptr; }

  // Something changes in the directories that the walk is in.
  bool Touch() {
    return std::ranges::all_of(std::exchange(untouched_, {}),
                               [this](PlannedItem& item) { return sink_.add(std::move(item)); });
  }
  bool Give(PlannedItem&& item) { return Touch() && sink_.add(std::move(item)); }

  bool VisitFile(TreeEntry& source, const TreeEntry* existing) {
    PlannedItem& item = source.item;
    const bool linked = options_.archive && source.link_count > 1;
    if (const auto first = linked ? first_names_.find(source.file) : first_names_.end(); first != first_names_.end()) {
      item.present = existing != nullptr && first->second.kept == existing->file;
      ++first->second.source_names;
      if (!item.present) ++first->second.target_names;
      if (item.present && first->second.unchanged) return true;
      item.link_to = first->second.target;
      item.length = 0;
      return Give(std::move(item));
    }
    const bool may_stay = existing != nullptr && MayBeSame(source, *existing) && HasRoomForNames(source, *existing) &&
                          Claim(source, *existing);
    const bool special = IsSpecial(item.special);
    const bool by_content = options_.checksum || IsClampedTime(item.mtime_ns);
    const bool unchanged = may_stay && (special || !by_content) && HaveSameAttributes(item, existing->item);
    if (linked) {
      first_names_[source.file] = may_stay ? FirstName{item.target, existing->file, unchanged, existing->link_count}
                                           : FirstName{item.target, std::nullopt};
      first_names_[source.file].link_count = source.link_count;
    }
    if (unchanged) return true;
    item.first_name = linked;
    item.present = may_stay && (!special || options_.attributes);
    item.sparse = options_.archive && !source.open && source.stored_bytes + kMinHoleBytes <= item.length;
    return Give(std::move(item));
  }

  static bool MayBeSame(const TreeEntry& a, const TreeEntry& b) {
    return !a.open && !b.open && a.item.length == b.item.length && a.item.special == b.item.special;
  }

  // How many names are new is known only at the end of a walk, so a file that may get too many costs a second one.
  bool HasRoomForNames(const TreeEntry& source, const TreeEntry& existing) {
    if (!options_.archive || existing.link_count + source.link_count - 1 <= options_.max_names) return true;
    if (survey_) crowded_ = std::exchange(survey_, nullptr)();
    return !crowded_.contains(source.file);
  }

  bool HaveSameAttributes(const PlannedItem& a, const PlannedItem& b) const {
    if (a.mtime_ns != b.mtime_ns) return false;
    return !options_.attributes || (a.mode == b.mode && a.owner == b.owner && a.group == b.group);
  }

  // A file of the destination that has several names can be the copy of only one source. It is replaced rather than
  // changed where the change would show under names that are not that source's.
  bool Claim(const TreeEntry& source, const TreeEntry& existing) {
    if (!options_.archive || existing.link_count <= 1) return true;
    if (source.item.mtime_ns != existing.item.mtime_ns) return false;
    if (existing.link_count > source.link_count && !HaveSameAttributes(source.item, existing.item)) return false;
    return claimed_.insert(existing.file).second;
  }

  // Lets the source take the place of another type, perhaps by way of another `target`. Reports why it cannot.
  bool MakeWay(const TreeEntry& source, const TreeEntry& existing, const std::string& name, std::string* target) {
    const auto refuse = [&](std::string next_step) {
      sink_.Fail(*target, {.kind = client::ErrorKind::kConflict,
                           .code = "CONFLICT",
                           .message = fmt::format("it is {}, and {} is {}", TypeOf(existing), source.item.source,
                                                  TypeOf(source)),
                           .next_step = std::move(next_step)});
      return false;
    };
    if (name.empty()) return refuse("move it away");
    if (options_.archive && !source.item.directory && !existing.item.directory) return true;
    if (!options_.remove && !(options_.archive && HoldsNothing(existing))) {
      return refuse("move it away, or replace it with --delete");
    }
    if (!reports()) return true;
    const auto old = options_.finder->FindReplaced(existing, name);
    if (!old) return refuse("--exclude or --max-delete protects entries in it; move it away");
    *target = options_.replaced(*old);
    return true;
  }

  bool HoldsNothing(const TreeEntry& existing) const {
    if (!existing.item.directory) return true;
    const auto entries = options_.list_target(existing.item.source);
    return entries && entries->empty();
  }

  static std::string NameBelow(const std::string& name, const TreeEntry& entry) {
    return name.empty() ? std::string(BaseName(entry.item.source)) : JoinPath(name, BaseName(entry.item.source));
  }

  bool Merge(std::vector<TreeEntry>& entries, const std::string& directory, const std::string& name,
             const std::vector<TreeEntry>& there) {
    size_t next = 0;
    for (TreeEntry& entry : entries) {
      const std::string below = NameBelow(name, entry);
      if (options_.filter->Excludes(below, entry.item.directory)) continue;
      const std::string_view base = BaseName(entry.item.source);
      int order = 1;
      while (next < there.size() && (order = BaseName(there[next].item.source).compare(base)) < 0) {
        if (!Drop(there[next++], name)) return false;
      }
      if (!Visit(entry, JoinPath(directory, base), below, order == 0 ? &there[next++] : nullptr)) return false;
    }
    while (next < there.size()) {
      if (!Drop(there[next++], name)) return false;
    }
    return !Interrupted();
  }

  // The source has nothing of that name in the directory `parent`.
  bool Drop(const TreeEntry& entry, const std::string& parent) {
    if (Interrupted()) return false;
    if (!reports()) return true;
    // -a makes such names also without --delete, so it removes those of a killed run without it.
    if (options_.archive && IsReplacementName(BaseName(entry.item.source))) {
      options_.obsolete({entry, {}});
      return Touch();
    }
    if (!options_.remove) return true;
    ObsoleteFinder::Found found = options_.finder->Find(entry, NameBelow(parent, entry));
    if (found.trees.empty()) return true;
    for (const ObsoleteTree& tree : found.trees) options_.obsolete(tree);
    // As its own source, a directory is writable while it loses entries, and then gets its attributes back.
    return Touch() && std::ranges::all_of(found.directories, [this](PlannedItem& directory) {
             directory.target = directory.source;
             directory.present = true;
             directory.existing = directory.attributes();
             return sink_.add(std::move(directory));
           });
  }

  const DifferenceOptions& options_;
  const Sink& sink_;
  std::vector<PlannedItem> untouched_;  // directories that need not be given unless something in them changes
  std::map<FileId, FirstName> first_names_;
  std::set<FileId> claimed_;
  std::function<std::set<FileId>()> survey_;
  std::set<FileId> crowded_;
};

}  // namespace

Walk DifferenceWalk(TreeEntry source, std::string target, std::optional<TreeEntry> existing,
                    DifferenceOptions options) {
  return [source = std::move(source), target = std::move(target), existing = std::move(existing),
          options = std::move(options)](const Sink& sink) {
    if (!source.item.directory && options.filter->Excludes(BaseName(source.item.source), false)) return true;
    const auto walk = [&](DifferenceWalker& walker) {
      TreeEntry root = source;
      return walker.Visit(root, target, "", existing ? &*existing : nullptr);
    };
    DifferenceWalker walker(options, sink, [&] {
      const Sink nothing{.add = [](PlannedItem&&) { return true; }};
      DifferenceWalker surveyor(options, nothing);
      walk(surveyor);
      return surveyor.Crowded();
    });
    const bool walked = walk(walker);
    if (sink.context != nullptr && options.names_unseen && walker.HasUnseenNames()) options.names_unseen();
    return walked;
  };
}

}  // namespace picket::cli

// The table of commands. One file per command; each has the one function named here.
#pragma once

#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "client/cli/shell/context.h"

namespace picket::cli {

struct Command {
  std::string_view group;  // its heading in `picket help`; the commands of a group are adjacent
  std::string_view name;
  std::string_view synopsis;                                           // what follows the name
  std::string_view summary;                                            // one line
  std::string_view example;                                            // what follows "picket"
  int (*run)(Context& context, const std::vector<std::string>& args);  // returns the exit code
};

std::span<const Command> Commands();
// Accepts the spelling with a leading dash, as in `hdfs dfs -ls`, and hdfs's other names for a command.
const Command* FindCommand(std::string_view word);
// The name that looks most like the word; empty if none does.
std::string_view NearestCommand(std::string_view word);

int RunAdmin(Context& context, const std::vector<std::string>& args);
int RunAppendToFile(Context& context, const std::vector<std::string>& args);
int RunBalance(Context& context, const std::vector<std::string>& args);
int RunCat(Context& context, const std::vector<std::string>& args);
int RunAttr(Context& context, const std::vector<std::string>& args);
int RunChecksum(Context& context, const std::vector<std::string>& args);
int RunChgrp(Context& context, const std::vector<std::string>& args);
int RunChmod(Context& context, const std::vector<std::string>& args);
int RunChown(Context& context, const std::vector<std::string>& args);
int RunChunk(Context& context, const std::vector<std::string>& args);
int RunCluster(Context& context, const std::vector<std::string>& args);
int RunConcat(Context& context, const std::vector<std::string>& args);
int RunConsole(Context& context, const std::vector<std::string>& args);
int RunCount(Context& context, const std::vector<std::string>& args);
int RunCp(Context& context, const std::vector<std::string>& args);
int RunCreateSnapshot(Context& context, const std::vector<std::string>& args);
int RunRenameSnapshot(Context& context, const std::vector<std::string>& args);
int RunDeleteSnapshot(Context& context, const std::vector<std::string>& args);
int RunDemo(Context& context, const std::vector<std::string>& args);
int RunDev(Context& context, const std::vector<std::string>& args);
int RunDf(Context& context, const std::vector<std::string>& args);
int RunDfsAdmin(Context& context, const std::vector<std::string>& args);
int RunDisk(Context& context, const std::vector<std::string>& args);
int RunDu(Context& context, const std::vector<std::string>& args);
int RunExplain(Context& context, const std::vector<std::string>& args);
int RunFind(Context& context, const std::vector<std::string>& args);
int RunFsck(Context& context, const std::vector<std::string>& args);
int RunExpunge(Context& context, const std::vector<std::string>& args);
int RunGateway(Context& context, const std::vector<std::string>& args);
int RunGet(Context& context, const std::vector<std::string>& args);
int RunSetfacl(Context& context, const std::vector<std::string>& args);
int RunGetfacl(Context& context, const std::vector<std::string>& args);
int RunGetfattr(Context& context, const std::vector<std::string>& args);
int RunGetmerge(Context& context, const std::vector<std::string>& args);
int RunHead(Context& context, const std::vector<std::string>& args);
int RunHelp(Context& context, const std::vector<std::string>& args);
int RunLease(Context& context, const std::vector<std::string>& args);
int RunLn(Context& context, const std::vector<std::string>& args);
int RunGuard(Context& context, const std::vector<std::string>& args);
int RunVolume(Context& context, const std::vector<std::string>& args);
int RunLock(Context& context, const std::vector<std::string>& args);
int RunLogin(Context& context, const std::vector<std::string>& args);
int RunLogout(Context& context, const std::vector<std::string>& args);
int RunLs(Context& context, const std::vector<std::string>& args);
int RunMkdir(Context& context, const std::vector<std::string>& args);
int RunMount(Context& context, const std::vector<std::string>& args);
int RunMoveFromLocal(Context& context, const std::vector<std::string>& args);
int RunMv(Context& context, const std::vector<std::string>& args);
int RunPut(Context& context, const std::vector<std::string>& args);
int RunQuarantine(Context& context, const std::vector<std::string>& args);
int RunQuota(Context& context, const std::vector<std::string>& args);
int RunReadlink(Context& context, const std::vector<std::string>& args);
int RunRecords(Context& context, const std::vector<std::string>& args);
int RunRm(Context& context, const std::vector<std::string>& args);
int RunRmdir(Context& context, const std::vector<std::string>& args);
int RunScrub(Context& context, const std::vector<std::string>& args);
int RunServer(Context& context, const std::vector<std::string>& args);
int RunSequencer(Context& context, const std::vector<std::string>& args);
int RunSetfattr(Context& context, const std::vector<std::string>& args);
int RunSetrep(Context& context, const std::vector<std::string>& args);
int RunSnapshot(Context& context, const std::vector<std::string>& args);
int RunStat(Context& context, const std::vector<std::string>& args);
int RunSync(Context& context, const std::vector<std::string>& args);
int RunMirror(Context& context, const std::vector<std::string>& args);
int RunTail(Context& context, const std::vector<std::string>& args);
int RunTest(Context& context, const std::vector<std::string>& args);
int RunText(Context& context, const std::vector<std::string>& args);
int RunS3(Context& context, const std::vector<std::string>& args);
int RunToken(Context& context, const std::vector<std::string>& args);
int RunTouch(Context& context, const std::vector<std::string>& args);
int RunTouchz(Context& context, const std::vector<std::string>& args);
int RunTrash(Context& context, const std::vector<std::string>& args);
int RunTruncate(Context& context, const std::vector<std::string>& args);
int RunUmount(Context& context, const std::vector<std::string>& args);
int RunUser(Context& context, const std::vector<std::string>& args);
int RunVersion(Context& context, const std::vector<std::string>& args);
int RunWhoAmI(Context& context, const std::vector<std::string>& args);
// `picket server invite` and `picket server revoke`.
int RunServerCredentials(Context& context, const std::string& verb, const std::string& id);
// `picket admin repair status`.
int RunRepair(Context& context);
// `picket admin safemode VERB`.
int RunSafeMode(Context& context, const std::string& verb, uint32_t timeout_ms);
int RunWatch(Context& context, const std::vector<std::string>& args);
int RunWrite(Context& context, const std::vector<std::string>& args);

}  // namespace picket::cli

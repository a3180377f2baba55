// `rocksdb-engine FOLDER NAME=NUMBER…`: carries out the parts of work that standard input names, on RocksDB, and answers
// each with a line of JSON. Benchmarks/peers drives it, beside the same program on Martlet's storage engine.
#include <rocksdb/cache.h>
#include <rocksdb/db.h>
#include <rocksdb/filter_policy.h>
#include <rocksdb/table.h>
#include <rocksdb/universal_compaction.h>
#include <sys/resource.h>
#include <unistd.h>

#include <atomic>
#include <chrono>
#include <condition_variable>
#include <cstdio>
#include <cstdlib>
#include <fstream>
#include <iostream>
#include <limits>
#include <memory>
#include <mutex>
#include <sstream>
#include <thread>

#include "work.h"

using namespace rocksdb;

static void check(const Status& status) {
    if (status.ok()) return;
    fprintf(stderr, "rocksdb-engine: %s\n", status.ToString().c_str());
    exit(1);
}

// Makes the log durable in the rhythm that Martlet's commit log has.
class LogSync {
public:
    LogSync(DB* db, uint64_t milliseconds) : thread([this, db, milliseconds] {
        std::unique_lock<std::mutex> held(lock);
        while (!ended.wait_for(held, std::chrono::milliseconds(milliseconds), [this] { return isOver; })) check(db->FlushWAL(true));
    }) {}

    ~LogSync() {
        {
            std::lock_guard<std::mutex> held(lock);
            isOver = true;
        }
        ended.notify_one();
        thread.join();
    }

private:
    std::mutex lock;
    std::condition_variable ended;
    bool isOver = false;
    std::thread thread;
};

class Engine {
public:
    Engine(const std::string& folder, const Settings& settings)
        : folder(folder), settings(settings), work(settings["rows"], settings["value"]) {}

    ~Engine() { close(); }

    // Opens the database with a cache of this size, if it has another one.
    void open(uint64_t cacheByteCount) {
        if (db && cacheByteCount == openCacheByteCount) return;
        close();
        openCacheByteCount = cacheByteCount;
        ColumnFamilyOptions family = familyOptions(cacheByteCount);
        DBOptions options;
        options.create_if_missing = true;
        options.create_missing_column_families = true;
        // One thread for flushes, one for merges.
        options.max_background_flushes = 1;
        options.max_background_compactions = 1;
        options.max_total_wal_size = 1 << 30;
        // The log leaves the process after every turn of requests, as Martlet's does.
        options.manual_wal_flush = true;
        // There is one writer, which these would only slow down.
        options.allow_concurrent_memtable_write = false;
        options.enable_write_thread_adaptive_yield = false;
        options.stats_dump_period_sec = 0;
        options.stats_persist_period_sec = 0;
        options.max_open_files = -1;
        std::vector<ColumnFamilyDescriptor> families = {{kDefaultColumnFamilyName, family}, {"runs", family}};
        check(DB::Open(options, folder, families, &handles, &db));
        sync = std::make_unique<LogSync>(db, settings["sync"]);
    }

    void close() {
        if (!db) return;
        settle(true);
        // It may hold a block of the cache.
        found.Reset();
        sync.reset();
        for (ColumnFamilyHandle* handle : handles) check(db->DestroyColumnFamilyHandle(handle));
        handles.clear();
        check(db->Close());
        delete db;
        db = nullptr;
    }

    // Waits until nothing goes on in the background; with everything in files, if that is wanted.
    void settle(bool isFlushed) {
        if (isFlushed) check(db->Flush(FlushOptions(), handles));
        // A merge that is called pending may never begin, so what counts is whether any runs.
        for (int quietLooks = 0; quietLooks < 10; quietLooks = isBusy() ? 0 : quietLooks + 1) usleep(2000);
    }

    // Reads everything once, so that the cache has it.
    void warm(bool isRuns) {
        std::unique_ptr<Iterator> iterator(db->NewIterator(ReadOptions(), handles[isRuns]));
        for (iterator->SeekToFirst(); iterator->Valid(); iterator->Next()) {}
        check(iterator->status());
    }

    uint64_t fileCount(bool isRuns) {
        std::vector<LiveFileMetaData> files;
        db->GetLiveFilesMetaData(&files);
        uint64_t count = 0;
        for (const LiveFileMetaData& file : files) count += file.column_family_name == handles[isRuns]->GetName();
        return count;
    }

    uint64_t tableByteCount() {
        std::vector<LiveFileMetaData> files;
        db->GetLiveFilesMetaData(&files);
        uint64_t count = 0;
        for (const LiveFileMetaData& file : files) count += file.size;
        return count;
    }

    // MARK: Requests

    void write(bool isRuns, const char* key, const char* value) {
        check(db->Put(WriteOptions(), handles[isRuns], Slice(key, 16), Slice(value, work.valueByteCount)));
        rowByteCount += 16 + work.valueByteCount;
    }

    void read(const char* key) {
        found.Reset();
        Status status = db->Get(ReadOptions(), handles[0], Slice(key, 16), &found);
        if (status.IsNotFound()) return;
        check(status);
        take(found);
    }

    void scan(uint64_t run, uint64_t first, uint64_t count) {
        char start[16], end[16];
        Work::runKey(run, first, start);
        Work::runKey(run + 1, 0, end);
        Slice bound(end, 16);
        ReadOptions options;
        options.iterate_upper_bound = &bound;
        std::unique_ptr<Iterator> iterator(db->NewIterator(options, handles[1]));
        for (iterator->Seek(Slice(start, 16)); count > 0 && iterator->Valid(); iterator->Next(), count--) take(iterator->value());
        check(iterator->status());
    }

    void endTurn() { check(db->FlushWAL(false)); }

    const std::string folder;
    const Settings& settings;
    const Work work;
    // Of the rows that were written or read.
    uint64_t rowByteCount = 0;
    uint64_t checksum = 0;

private:
    void take(const Slice& value) {
        uint64_t head = 0;
        memcpy(&head, value.data(), 8);
        checksum += head + value.size();
        rowByteCount += 16 + value.size();
    }

    bool isBusy() {
        for (const char* name :
             {"rocksdb.num-running-compactions", "rocksdb.num-running-flushes", "rocksdb.mem-table-flush-pending"}) {
            for (ColumnFamilyHandle* handle : handles) {
                uint64_t number = 0;
                db->GetIntProperty(handle, name, &number);
                if (number > 0) return true;
            }
        }
        return false;
    }

    ColumnFamilyOptions familyOptions(uint64_t cacheByteCount) {
        BlockBasedTableOptions table;
        table.block_cache = NewLRUCache(cacheByteCount, 0);
        table.block_size = settings["block"];
        table.filter_policy.reset(NewBloomFilterPolicy(double(settings["filter"]) / 10));
        table.format_version = 5;
        ColumnFamilyOptions family;
        family.table_factory.reset(NewBlockBasedTableFactory(table));
        family.compression = kLZ4Compression;
        // Martlet flushes the larger memtable at half of what both may have.
        family.write_buffer_size = settings["memtable"] / 2;
        family.max_write_buffer_number = 2;
        // Four files of similar size are merged, as Cassandra's size-tiered strategy does it.
        family.compaction_style = kCompactionStyleUniversal;
        family.level0_file_num_compaction_trigger = 4;
        if (settings.values.count("garbage")) {
            // RocksDB's defaults, with a limit for the space that overwritten rows take, in percent of the live ones.
            family.compaction_options_universal.max_size_amplification_percent = settings["garbage"];
            family.level0_file_num_compaction_trigger = settings["runs"];
            return family;
        }
        family.compaction_options_universal.min_merge_width = 4;
        family.compaction_options_universal.max_merge_width = 32;
        family.compaction_options_universal.size_ratio = 50;
        family.compaction_options_universal.stop_style = kCompactionStopStyleSimilarSize;
        family.compaction_options_universal.max_size_amplification_percent = std::numeric_limits<int>::max();
        return family;
    }

    DB* db = nullptr;
    uint64_t openCacheByteCount = 0;
    std::vector<ColumnFamilyHandle*> handles;
    std::unique_ptr<LogSync> sync;
    PinnableSlice found;
};

struct Usage {
    double seconds;
    double user, system;
    uint64_t written = 0, read = 0;

    Usage() {
        seconds = std::chrono::duration<double>(std::chrono::steady_clock::now().time_since_epoch()).count();
        rusage used;
        getrusage(RUSAGE_SELF, &used);
        user = used.ru_utime.tv_sec + used.ru_utime.tv_usec / 1e6;
        system = used.ru_stime.tv_sec + used.ru_stime.tv_usec / 1e6;
        std::ifstream io("/proc/self/io");
        for (std::string name; io >> name;) {
            uint64_t number;
            io >> number;
            if (name == "write_bytes:") written = number;
            if (name == "rchar:") read = number;
        }
    }
};

// Requests that a turn has, as one read of a busy connection brings them.
static const uint64_t requestsPerTurn = 64;

// Does the requests from `first` to before `end` of a part.
static void run(Engine& engine, Part part, uint64_t first, uint64_t end) {
    const Work& work = engine.work;
    char key[16];
    for (uint64_t number = first; number < end; number++) {
        uint64_t random = mixed(number);
        uint64_t row = random % work.rowCount;
        switch (part) {
        case Part::loadRandom:
            row = work.shuffled(number);
            Work::pointKey(row, false, key);
            engine.write(false, key, work.value(row, 0));
            break;
        case Part::loadOrdered:
            Work::runKey(number / Work::rowsPerRun, number % Work::rowsPerRun, key);
            engine.write(true, key, work.value(number, 0));
            break;
        case Part::read:
        case Part::readAbsent:
            Work::pointKey(row, part == Part::readAbsent, key);
            engine.read(key);
            break;
        case Part::scanShort:
            engine.scan(random % work.runCount(), mixed(random) % (Work::rowsPerRun - 10), 10);
            break;
        case Part::scanLong:
            engine.scan(random % work.runCount(), 0, Work::rowsPerRun);
            break;
        case Part::mixed:
        case Part::overwrite:
            Work::pointKey(row, false, key);
            if (part == Part::mixed && number % 2 == 1) {
                engine.read(key);
            } else {
                engine.write(false, key, work.value(row, number + 1));
            }
        }
        if (number % requestsPerTurn == requestsPerTurn - 1) engine.endTurn();
    }
    engine.endTurn();
}

int main(int count, char** arguments) {
    if (count < 2) {
        fprintf(stderr, "usage: rocksdb-engine FOLDER NAME=NUMBER...\n");
        return 64;
    }
    Settings settings;
    for (int place = 2; place < count; place++) {
        std::string argument = arguments[place];
        size_t sign = argument.find('=');
        settings.values[argument.substr(0, sign)] = strtoull(argument.c_str() + sign + 1, nullptr, 10);
    }
    Engine engine(arguments[1], settings);
    // PART FIRST END CACHE WARM LAST: which requests, the bytes of the cache, whether it is filled before, whether the part ends.
    for (std::string line; std::getline(std::cin, line);) {
        std::istringstream order(line);
        std::string part;
        uint64_t first, end, cache, isWarm, isLast;
        order >> part >> first >> end >> cache >> isWarm >> isLast;
        auto found = parts.find(part);
        if (found == parts.end()) {
            fprintf(stderr, "rocksdb-engine: there is no part %s\n", part.c_str());
            return 64;
        }
        bool isRuns = found->second == Part::loadOrdered || found->second == Part::scanShort || found->second == Part::scanLong;
        engine.open(cache);
        if (isWarm) engine.warm(isRuns);
        engine.rowByteCount = 0;
        engine.checksum = 0;
        Usage before;
        run(engine, found->second, first, end);
        Usage done;
        engine.settle(isLast);
        Usage after;
        printf(
            "{\"engine\":\"rocksdb\",\"part\":\"%s\",\"requests\":%llu,\"seconds\":%.6f,\"settled_seconds\":%.6f,\"user_seconds\":%.6f,"
            "\"system_seconds\":%.6f,\"written_bytes\":%llu,\"read_bytes\":%llu,\"row_bytes\":%llu,\"checksum\":\"%llx\",\"files\":%llu,"
            "\"table_bytes\":%llu}\n",
            part.c_str(), (unsigned long long)(end - first), done.seconds - before.seconds, after.seconds - before.seconds,
            after.user - before.user, after.system - before.system, (unsigned long long)(after.written - before.written),
            (unsigned long long)(after.read - before.read), (unsigned long long)engine.rowByteCount,
            (unsigned long long)engine.checksum, (unsigned long long)engine.fileCount(isRuns),
            (unsigned long long)engine.tableByteCount());
        fflush(stdout);
    }
}
